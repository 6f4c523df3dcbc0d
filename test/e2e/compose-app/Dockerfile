FROM busybox
RUN mkdir -p /etc /data /www && echo 'store:x:70:70::/data:/bin/sh' >> /etc/passwd \
 && echo seeded > /data/seed && chown -R 70:70 /data && chmod 700 /data
COPY migrate.sh /
VOLUME /data/
HEALTHCHECK CMD true
