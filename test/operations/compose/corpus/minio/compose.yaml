services:
  minio:
    image: quay.io/minio/minio
    pull_policy: always
    command: server /data --console-address ":9001"
    volumes: [/data]
    healthcheck: {disable: true}
  createbuckets:
    image: quay.io/minio/mc
    restart: "no"
    depends_on: [minio]
    entrypoint: >
      /bin/sh -c "
      mc alias set local http://minio:9000 \"$$KEY\" $$SECRET;
      mc mb local/uploads;
      "
