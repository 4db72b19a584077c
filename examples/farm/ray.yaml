# A Ray cluster of machines that are there already: ray up examples/farm/ray.yaml, then on the head
#   osediff-video upscale films/ -o results/ --cluster auto --ship-input
# Replace the addresses by those of your own private network.
cluster_name: osediff
provider:
  type: local
  head_ip: 10.0.0.10
  worker_ips: [10.0.0.11, 10.0.0.12]
auth:
  ssh_user: osediff
max_workers: 2
file_mounts:
  /tmp/osediff-source: .  # this repository, from where `ray up` is run
setup_commands:
  - pip install '/tmp/osediff-source[cluster]'
head_start_ray_commands:
  - ray stop
  - >-
    RAY_AUTH_MODE=token ray start --head --node-ip-address=10.0.0.10 --port=6379 --include-dashboard=false
    --disable-usage-stats
worker_start_ray_commands:
  - ray stop
  - RAY_AUTH_MODE=token ray start --address=$RAY_HEAD_IP:6379 --disable-usage-stats
