# docker build -f examples/farm/Dockerfile -t osediff-video:cuda .
# docker build -f examples/farm/Dockerfile -t osediff-video:cpu --build-arg TORCH_INDEX=URL .
FROM python:3.14-slim
# what PyTorch names as the index of its wheels for a CPU; left empty, pip takes those for CUDA
ARG TORCH_INDEX=
RUN useradd --create-home --uid 1000 osediff
WORKDIR /src
COPY . .
# versions are those that pyproject.toml allows
# hadolint ignore=DL3013
RUN pip install --no-cache-dir torch torchvision ${TORCH_INDEX:+--index-url "$TORCH_INDEX"} \
    && pip install --no-cache-dir ".[cluster]"
USER 1000
WORKDIR /home/osediff
ENTRYPOINT ["osediff-video"]
