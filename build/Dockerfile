# Coreto as an image. From the top of the repository: docker build --file build/Dockerfile --tag coreto .
FROM python:3.14-slim AS installed
COPY . /source
RUN pip install --no-cache-dir --target /opt/coreto /source

FROM python:3.14-slim
COPY --from=installed /opt/coreto /opt/coreto
RUN useradd --create-home coreto && install --directory --owner coreto /data
ENV PATH=/opt/coreto/bin:$PATH PYTHONPATH=/opt/coreto
USER coreto
WORKDIR /data
ENTRYPOINT ["coreto"]
CMD ["up", "--no-repl", "--listen", "0.0.0.0", "--data", "/data"]
