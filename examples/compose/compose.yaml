# MongoDB with continuous backup, and an application beside it. Run ./prepare.sh once, then: docker compose up --wait
name: shop

services:
  mongo:
    build: ../..
    image: localhost/belay
    pull_policy: never
    # The address is the service's name. It is part of the connection string, and cannot change later.
    command: [up, --container, --address, mongo, --apply, /etc/belay/belay.yaml, --start-from, "${START_FROM:-latest}"]
    # With a fixed host name, the locks that a killed container left on the backups are removed at once.
    hostname: shop-mongo
    restart: unless-stopped
    # MongoDB's cache is sized from this limit.
    mem_limit: 2g
    # Time to archive the last writes and to shut mongod down.
    stop_grace_period: 2m
    sysctls:
      net.ipv4.tcp_keepalive_time: 120
    ports:
      - 127.0.0.1:${MONGO_PORT:-27017}:27017
    volumes:
      - data:/var/lib/belay
      - ./belay.yaml:/etc/belay/belay.yaml:ro
      # A directory, because `docker compose down --volumes` would delete a volume together with the data.
      - ./storage/backups:/var/lib/belay-backups
    # For S3, add s3.accessKeyId and s3.secretAccessKey, here and at the end of this file.
    secrets: [app-password, backup-password]
    healthcheck:
      test: [CMD, belay, health]
      interval: 10s
      timeout: 10s
      # A snapshot that pauses the writes for longer than this makes the container unhealthy until it ends.
      retries: 3
      # `docker compose up` stops waiting after this time. A longer restore continues.
      start_period: 10m

  # Replace this service with your application. It borrows Node and the MongoDB driver from Belay's image.
  app:
    image: localhost/belay
    pull_policy: never
    entrypoint: [tini, --, node, /opt/belay/app.mjs]
    restart: unless-stopped
    environment:
      MONGODB_URI: mongodb://app@mongo:27017/shop?replicaSet=shop&authSource=admin
    volumes:
      - ./app.mjs:/opt/belay/app.mjs:ro
    secrets: [app-password]
    depends_on:
      mongo:
        condition: service_healthy

volumes:
  data:

secrets:
  app-password:
    file: secrets/app-password
  backup-password:
    file: secrets/backup-password
