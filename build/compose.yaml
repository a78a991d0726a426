# Coreto as the course runs such a system: one container for each role.
#
#     docker compose --file build/compose.yaml up --scale bot=5 --scale learner=1
#     coreto chat        # on this machine
#     coreto tap .       # instead of `up`: see it and break it
#
# As in the course, the roles talk without a key (--no-key), so the tap can read them. Every program that reaches
# their network is trusted: publish no port but these two. For machines of a lab, see docs/en/lab.md.
name: coreto

x-role: &role
  build: { context: .., dockerfile: build/Dockerfile }
  restart: on-failure:5
  healthcheck:
    test: ["CMD", "bash", "-c", ": </dev/tcp/127.0.0.1/$$PORT"]
    interval: 2s
    start_period: 60s

x-server: &server
  <<: *role
  environment:
    PORT: 5571
    CORETO_REFERENCE: tcp://reference:5560
    CORETO_BROKER: tcp://broker:5561
    CORETO_PROXY: tcp://proxy:5557
    CORETO_PROXY_SUB: tcp://proxy:5558
  depends_on:
    reference: &healthy { condition: service_healthy }
    broker: *healthy
    proxy: *healthy

services:
  reference:
    <<: *role
    command: reference --no-key --listen 0.0.0.0 --data /data
    environment: { PORT: 5560 }
    volumes: ["reference:/data"]
  broker:
    <<: *role
    command: broker --no-key --listen 0.0.0.0
    environment: { PORT: 5555 }
    ports: ["127.0.0.1:5555:5555"]
  proxy:
    <<: *role
    command: proxy --no-key --listen 0.0.0.0
    environment: { PORT: 5558 }
    ports: ["127.0.0.1:5558:5558"]
  s1:
    <<: *server
    command: server --no-key --bind tcp://0.0.0.0:5571 --data /data --genesis 3 --name s1 --advertise s1
    volumes: ["s1:/data"]
  s2:
    <<: *server
    command: server --no-key --bind tcp://0.0.0.0:5571 --data /data --genesis 3 --name s2 --advertise s2
    volumes: ["s2:/data"]
  s3:
    <<: *server
    command: server --no-key --bind tcp://0.0.0.0:5571 --data /data --genesis 3 --name s3 --advertise s3
    volumes: ["s3:/data"]
  # More servers, named like their containers. They copy the log from the others, so they need no volume.
  learner:
    <<: *server
    command: server --no-key --bind tcp://0.0.0.0:5571 --data /data
    deploy: { replicas: 0 }
  bot:
    <<: *role
    entrypoint: sh -c 'exec coreto bot --broker tcp://broker:5555 --prefix "bot-$$(hostname)-"'
    healthcheck: { disable: true }
    deploy: { replicas: 2 }
    depends_on: { s1: *healthy, s2: *healthy, s3: *healthy }

volumes:
  reference:
  s1:
  s2:
  s3:
