import type { Handler, IncomingConnection, IncomingRequest } from '../../server/dispatch.ts';
import { apis } from '../../wire/apis.ts';
import { encodeRequestFrame } from '../../wire/headers.ts';
import type { RawRequest } from './client-link.ts';
import type { Forwarder } from './forward.ts';

/** The first version of ApiVersions that names the client software. */
const SOFTWARE_SINCE = 3;
const LENGTH_PREFIX_BYTES = 4;

/**
 * Forwards client telemetry (KIP-714), whose subscriptions can match on the client software.
 *
 * The Java client names its software only after its SASL login, when its upstream connection has
 * already been opened under Headgate's name. The broker is told before the first telemetry request.
 */
export function telemetryHandler(forwarder: Pick<Forwarder, 'link' | 'opaqueHandler'>): Handler {
  const forward = forwarder.opaqueHandler();
  const announced = new WeakSet<IncomingConnection>();
  return (request) => {
    const { connection } = request;
    const { session, software } = connection;
    if (session.generation > 0 && software.name !== '' && !announced.has(connection)) {
      announced.add(connection);
      // A failure also fails the telemetry request, which follows on the same connection.
      forwarder
        .link(connection)
        .forward(softwareAnnouncement(request))
        .catch(() => undefined);
    }
    return forward(request);
  };
}

function softwareAnnouncement({ connection: { software }, clientId }: IncomingRequest): RawRequest {
  const framed = encodeRequestFrame(
    'ApiVersions',
    SOFTWARE_SINCE,
    { correlationId: 0, clientId },
    { clientSoftwareName: software.name, clientSoftwareVersion: software.version },
  );
  const frame = framed.subarray(LENGTH_PREFIX_BYTES);
  return { frame, apiKey: apis.ApiVersions.key, apiVersion: SOFTWARE_SINCE };
}
