services:
  proxy:
    image: nginx
    read_only: true
    tmpfs:
      - /var/cache/nginx:size=64m
      - /run
    stop_signal: SIGQUIT
    stop_grace_period: 1m30s
    volumes:
      - type: bind
        source: ./nginx.conf
        target: /etc/nginx/conf.d/default.conf
        read_only: true
      - ./site/:/usr/share/nginx/html/:ro
    ports: [80:80, 443:443, 443:443/udp]
