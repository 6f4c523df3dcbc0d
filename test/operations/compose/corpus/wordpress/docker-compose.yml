version: '3.3'

services:
   db:
     image: mysql:8.0
     command: '--default-authentication-plugin=mysql_native_password'
     volumes:
       - db_data:/var/lib/mysql
     restart: always
     environment:
       MYSQL_RANDOM_ROOT_PASSWORD: yes
       MYSQL_PASSWORD: 123456
     expose:
       - 3306
       - "33060"
     healthcheck:
       test: ["CMD", "mysqladmin" ,"ping", "-h", "localhost"]
       timeout: 20s
       retries: 10

   wordpress:
     depends_on:
       - db
     image: wordpress:latest
     ports:
       - 8000:80
     environment:
       WORDPRESS_DB_HOST: db:3306
       WORDPRESS_CONFIG_EXTRA: |
         define('WP_HOME', 'http://' . $$_SERVER['HTTP_HOST']);
volumes:
    db_data: {}
