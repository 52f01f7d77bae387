import { flag, int } from '../setting.ts';

/** The settings with which a gateway applies the upstream cluster's ACLs. */
export const gatewaySecuritySettings = {
  'gateway.authorization.cache.ms': int(
    30_000,
    { unit: 'ms', min: 0, max: 300_000 },
    "How long the gateway reuses the cluster's permission for a client connection before it asks again.",
  ),
  'gateway.upstream.is.apache.kafka': flag(
    false,
    {},
    "Whether the upstream brokers run Apache Kafka, which checks ACLs before it checks a group's coordinator. Any broker can then authorize a group request. Do not set it for other systems, where it could admit unauthorized clients.",
  ),
  'gateway.allow.shared.identity': flag(
    false,
    {},
    "Allows an upstream listener that identifies clients only by certificate. Every client of the gateway then has the rights of Headgate's certificate.",
  ),
} as const;
