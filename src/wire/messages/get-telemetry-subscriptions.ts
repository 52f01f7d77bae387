import { array, bool, i8, i16, i32, message, str, uuid } from '../schema.ts';

/** Schema of the GetTelemetrySubscriptions request (API key 71). */
export const getTelemetrySubscriptionsRequest = message(
  { versions: [0, 0], flexibleSince: 0 },
  {
    clientInstanceId: uuid,
  },
);

/** Schema of the GetTelemetrySubscriptions response (API key 71). */
export const getTelemetrySubscriptionsResponse = message(
  { versions: [0, 0], flexibleSince: 0 },
  {
    throttleTimeMs: i32,
    errorCode: i16,
    clientInstanceId: uuid,
    subscriptionId: i32,
    acceptedCompressionTypes: array(i8),
    pushIntervalMs: i32,
    telemetryMaxBytes: i32,
    deltaTemporality: bool,
    requestedMetrics: array(str),
  },
);
