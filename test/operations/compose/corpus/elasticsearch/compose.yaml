services:
  es01:
    image: docker.elastic.co/elasticsearch/elasticsearch:8.14.0
    environment:
      - discovery.type=single-node
      - "ES_JAVA_OPTS=-Xms512m -Xmx512m"
    mem_limit: 1073741824
    ulimits:
      memlock: {soft: -1, hard: -1}
    logging: {driver: json-file}
    volumes:
      - {type: volume, source: esdata, target: /usr/share/elasticsearch/data, volume: {nocopy: true}}
      - snapshots:/snapshots
    healthcheck:
      test:
        [
          "CMD-SHELL",
          "curl -s localhost:9200 | grep -q 'cluster_name'",
        ]
      interval: 500ms
      retries: 120
volumes:
  esdata:
    driver: local
    x-gantry: {size: 20Gi}
  snapshots: {external: true, name: team-snapshots}
