# UNTESTED: this image has never been built or run with a container engine.
#
#   docker build -t milena .
#   docker run -p 127.0.0.1:9092:9092 -v milena-data:/var/lib/milena/data \
#     -e KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://127.0.0.1:9092 milena
#
# Configure it with KAFKA_* or KAFKA_CFG_* variables and CLUSTER_ID, or append the arguments of `milena serve`.
# Without KAFKA_ADVERTISED_LISTENERS, clients are told to connect to the container's host name.

FROM node:24-slim AS build
WORKDIR /opt/milena
COPY . .
# Install scripts are skipped: they would add a second Node, and the native packages come prebuilt.
RUN npm ci --ignore-scripts \
  && npm run build \
  && npm prune --omit=dev --ignore-scripts

FROM node:24-slim
COPY --from=build /opt/milena/package.json /opt/milena/LICENSE /opt/milena/
COPY --from=build /opt/milena/node_modules /opt/milena/node_modules
COPY --from=build /opt/milena/dist /opt/milena/dist
# The default data directory is ./data below the working directory.
WORKDIR /var/lib/milena
RUN mkdir data data-instances && chown node:node . data data-instances
USER node
VOLUME /var/lib/milena/data /var/lib/milena/data-instances
ENV KAFKA_LISTENERS=PLAINTEXT://:9092
EXPOSE 9092
ENTRYPOINT ["node", "/opt/milena/dist/cli/milena.js", "serve"]
