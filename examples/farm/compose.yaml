# A library of videos, a little every night, beside a media server. Results go into a folder of their own; the library
# is mounted so that nothing can write to it.
#
#   MEDIA=/srv/films RESULTS=/srv/upscaled docker compose -f examples/farm/compose.yaml --profile cuda up -d
#
# Profiles: cuda, or cpu with TORCH_INDEX as in the Dockerfile. RESULTS has to belong to PUID:PGID.
services:
  cpu: &night
    profiles: [cpu]
    image: osediff-video:cpu
    build:
      context: ../..
      dockerfile: examples/farm/Dockerfile
      args:
        TORCH_INDEX: ${TORCH_INDEX:-}
    command:
      - watch
      - /media
      - --output=/results
      - --size=1080p
      - --only-below=720p
      - --between=22:00-07:00
      - --name=media-server
    user: "${PUID:-1000}:${PGID:-1000}"
    # priorities inside a container mean nothing outside: a small CPU share lets others go first
    cpu_shares: 128
    restart: unless-stopped
    environment:
      HOME: /results/.osediff
      NVIDIA_DRIVER_CAPABILITIES: compute,video,utility
    volumes:
      - "${MEDIA:?folder of the library}:/media:ro"
      - "${RESULTS:?folder for results}:/results"
      - "/etc/localtime:/etc/localtime:ro"
  cuda:
    <<: *night
    profiles: [cuda]
    image: osediff-video:cuda
    build:
      context: ../..
      dockerfile: examples/farm/Dockerfile
    deploy:
      resources:
        reservations:
          devices:
            - driver: nvidia
              count: all
              capabilities: [gpu]
