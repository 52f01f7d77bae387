import { apis, type ResponseInput } from '../wire/apis.ts';
import { readDirectFields, withEcho } from '../wire/direct-mode.ts';
import { errorCode, type WireErrorName } from '../wire/errors.ts';
import { decodeBody, reply } from './api-handler.ts';
import type {
  Handler,
  HandlerResult,
  IncomingRequest,
  ListenerInfo,
  VersionTable,
} from './dispatch.ts';

/** A cluster feature, such as `streams.version`. */
export type Feature = {
  readonly name: string;
  readonly supported: { readonly min: number; readonly max: number };
  /** The finalized level, or 0 if the feature is disabled. */
  readonly level: number;
};

/** The APIs and features that a listener advertises in ApiVersions. */
export type Capabilities = {
  readonly versions: VersionTable;
  readonly features: readonly Feature[];
  /** Clients keep the levels with the highest epoch. A negative epoch means they are unknown. */
  readonly featuresEpoch: bigint;
  /** Undefined until known. Until then, the cluster and node ids in a request are not compared. */
  readonly clusterId: string | undefined;
};

const MIN_VERSION_FLEXIBLE = 3;
const MIN_VERSION_WITH_ZERO_FEATURES = 4;
const MIN_VERSION_WITH_CLUSTER_CHECK = 5;
const NO_NODE = -1;
const SOFTWARE_PATTERN = /^[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?$/;

/**
 * Handles ApiVersions, which a client may send at any time and without authentication.
 *
 * If the request's version is unsupported, its body is not read. The response then uses version 0
 * and carries UNSUPPORTED_VERSION and the supported range, so that the client can retry (KIP-511).
 */
export function apiVersionsHandler(
  getCapabilities: (listener: ListenerInfo) => Capabilities,
): Handler {
  return (request) => {
    const capabilities = getCapabilities(request.connection.listener);
    const { key } = apis.ApiVersions;
    const range = capabilities.versions.get(key) ?? { min: 0, max: 0 };
    const { apiVersion } = request;
    if (apiVersion < range.min || apiVersion > range.max) {
      return replyInVersion(request, 0, {
        errorCode: errorCode('UNSUPPORTED_VERSION'),
        apiKeys: [{ apiKey: key, minVersion: range.min, maxVersion: range.max }],
      });
    }
    const error = validateRequest(request, capabilities.clusterId);
    const body: ResponseInput<'ApiVersions'> =
      error === 'NONE' ? buildResponse(capabilities, apiVersion) : { errorCode: errorCode(error) };
    if (error !== 'NONE' || !isLibraryProbe(request))
      return replyInVersion(request, apiVersion, body);
    const versions = reply('ApiVersions', request, { apiKeys: body.apiKeys ?? [] });
    return withEcho(versions, capabilities.clusterId);
  };
}

/** Whether the Java library asks if this server is Headgate, after the client's own ApiVersions. */
export function isLibraryProbe({ apiVersion, frame }: IncomingRequest): boolean {
  return apiVersion >= MIN_VERSION_FLEXIBLE && readDirectFields(frame) !== undefined;
}

/**
 * Validates the client's software name and version and records them on the connection. Also checks
 * that the client reached the cluster and node that it intended to (KIP-1242).
 */
function validateRequest(request: IncomingRequest, clusterId: string | undefined): WireErrorName {
  const { apiVersion, connection } = request;
  const body = decodeBody('ApiVersions', request);
  if (apiVersion < MIN_VERSION_FLEXIBLE) return 'NONE';
  const { clientSoftwareName: name, clientSoftwareVersion: version } = body;
  if (!SOFTWARE_PATTERN.test(name) || !SOFTWARE_PATTERN.test(version)) return 'INVALID_REQUEST';
  connection.software = { name, version };
  if (apiVersion < MIN_VERSION_WITH_CLUSTER_CHECK) return 'NONE';
  const hasClusterId = body.clusterId !== null;
  const hasNodeId = body.nodeId !== NO_NODE;
  if (hasClusterId !== hasNodeId) return 'INVALID_REQUEST';
  if (!hasClusterId || clusterId === undefined) return 'NONE';
  const { nodeId } = connection.listener;
  const isThisNode =
    body.clusterId === clusterId && (nodeId === 'bootstrap' || body.nodeId === nodeId);
  return isThisNode ? 'NONE' : 'REBOOTSTRAP_REQUIRED';
}

function buildResponse(
  capabilities: Capabilities,
  apiVersion: number,
): ResponseInput<'ApiVersions'> {
  const apiKeys = [...capabilities.versions]
    .sort(([a], [b]) => a - b)
    .map(([apiKey, { min, max }]) => ({ apiKey, minVersion: min, maxVersion: max }));
  if (apiVersion < MIN_VERSION_FLEXIBLE) return { apiKeys };
  // Before version 4, clients cannot read a feature whose minimum level is 0.
  const supported = capabilities.features.filter(
    ({ supported: { min } }) => apiVersion >= MIN_VERSION_WITH_ZERO_FEATURES || min > 0,
  );
  const finalized = capabilities.features.filter(({ level }) => level > 0);
  return {
    apiKeys,
    supportedFeatures: supported.map(({ name, supported: { min, max } }) => ({
      name,
      minVersion: min,
      maxVersion: max,
    })),
    finalizedFeaturesEpoch: capabilities.featuresEpoch,
    finalizedFeatures: finalized.map(({ name, level }) => ({
      name,
      maxVersionLevel: level,
      minVersionLevel: level,
    })),
  };
}

function replyInVersion(
  request: IncomingRequest,
  version: number,
  body: ResponseInput<'ApiVersions'>,
): HandlerResult {
  return reply('ApiVersions', { ...request, apiVersion: version }, body);
}
