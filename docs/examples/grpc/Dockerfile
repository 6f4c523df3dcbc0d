FROM debian:bookworm-slim
RUN apt-get update && apt-get install --yes --no-install-recommends python3-grpcio
