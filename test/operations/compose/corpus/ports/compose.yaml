services:
  gateway:
    image: gateway:2
    ports:
      - 3000
      - "3001-3002"
      - 22:22
      - "9090-9091:8080-8081"
      - "8000-8010:80"
      - "0.0.0.0:53:53/udp"
      - "53:53/tcp"
      - "127.0.0.1::5000"
      - "[::1]:6001:6001"
      - name: secure
        target: 443
        published: "8443"
        host_ip: 127.0.0.1
        app_protocol: https
        mode: host
