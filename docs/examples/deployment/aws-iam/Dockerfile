# Adds the script that renews Headgate's token for Amazon MSK. Build Headgate's image first, and then:
#   docker build -t aws-iam/headgate:0.10.0 docs/examples/deployment/aws-iam
ARG HEADGATE_IMAGE=headgate:0.10.0

FROM ${HEADGATE_IMAGE}
USER root
WORKDIR /opt/aws-iam
RUN npm install --ignore-scripts --save-exact aws-msk-iam-sasl-signer-js@1.0.3 && npm cache clean --force
COPY renew-token.mjs ./

USER 1000:1000
# The arguments are the region and the token's file.
ENTRYPOINT ["node", "/opt/aws-iam/renew-token.mjs"]
