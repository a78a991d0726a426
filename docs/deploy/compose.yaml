x-coreto: &coreto
  image: coreto            # docker build --file build/Dockerfile --tag coreto .
  restart: on-failure
  environment: {CORETO_JOIN: "${CORETO_JOIN:?run coreto key}"}
services:
  reference: {<<: *coreto, command: "reference --listen 0.0.0.0 --data /data", volumes: ["reference:/data"]}
  proxy:     {<<: *coreto, command: "proxy --listen 0.0.0.0", ports: ["5558:5558"]}
  broker:    {<<: *coreto, command: "broker --listen 0.0.0.0", ports: ["5555:5555"]}
  s1: &server
    <<: *coreto
    entrypoint: >-
      sh -c 'exec coreto server --name $$(hostname) --data /data --listen 0.0.0.0
      --reference tcp://reference:5560 --broker tcp://broker:5561
      --proxy tcp://proxy:5557 --proxy-sub tcp://proxy:5558 "$$@"' sh
    command: --genesis 3
    hostname: s1
    volumes: ["s1:/data"]
  s2: {<<: *server, hostname: s2, volumes: ["s2:/data"]}
  s3: {<<: *server, hostname: s3, volumes: ["s3:/data"]}
  s4: {<<: *server, hostname: s4, volumes: ["s4:/data"], command: []}
volumes: {reference: {}, s1: {}, s2: {}, s3: {}, s4: {}}
