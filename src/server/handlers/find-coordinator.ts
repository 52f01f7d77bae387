import type { ResponseInput } from '../../wire/apis.ts';
import { errorCode, type WireErrorName } from '../../wire/errors.ts';
import { COORDINATOR_KEY_TYPES, COORDINATOR_KEYS_SINCE } from '../../wire/find-coordinators.ts';
import type { ApiHandler } from '../api-handler.ts';
import type { IncomingRequest } from '../dispatch.ts';
import type { HandlerDependencies } from '../handler-dependencies.ts';

type Coordinator = NonNullable<ResponseInput<'FindCoordinator'>['coordinators']>[number];

const MIN_VERSION_WITH_SHARE = 6;

/**
 * Handles FindCoordinator in standalone mode, where this node coordinates every group and there is
 * no transaction or share coordinator.
 */
export function handleFindCoordinator({
  identity,
  authorizer,
}: Pick<HandlerDependencies, 'identity' | 'authorizer'>): ApiHandler<'FindCoordinator'> {
  return (request, incoming) => {
    const { apiVersion } = incoming;
    if (apiVersion >= COORDINATOR_KEYS_SINCE) {
      return {
        coordinators: request.coordinatorKeys.map((key) => find(key, request.keyType, incoming)),
      };
    }
    const {
      errorCode: code,
      errorMessage,
      nodeId,
      host,
      port,
    } = find(request.key, request.keyType, incoming);
    return { errorCode: code, errorMessage, nodeId, host, port };
  };

  function find(key: string, keyType: number, incoming: IncomingRequest): Coordinator {
    const { connection, apiVersion } = incoming;
    switch (keyType) {
      case COORDINATOR_KEY_TYPES.group: {
        if (!authorizer.allows(connection, 'DESCRIBE', 'GROUP', key)) {
          return errorEntry(key, 'GROUP_AUTHORIZATION_FAILED', null);
        }
        const { host, port } = connection.listener;
        return { key, nodeId: identity.nodeId, host, port, errorCode: 0, errorMessage: '' };
      }
      case COORDINATOR_KEY_TYPES.transaction:
        return errorEntry(
          key,
          'COORDINATOR_NOT_AVAILABLE',
          'Transactions require an upstream cluster (--upstream)',
        );
      case COORDINATOR_KEY_TYPES.share:
        return apiVersion >= MIN_VERSION_WITH_SHARE && isShareKey(key)
          ? errorEntry(
              key,
              'COORDINATOR_NOT_AVAILABLE',
              'Share groups require an upstream cluster (--upstream)',
            )
          : errorEntry(key, 'INVALID_REQUEST', '');
      default: {
        const text = `Cannot find coordinator: key type ${keyType}, expected 0, 1 or 2`;
        return errorEntry(key, 'INVALID_REQUEST', text);
      }
    }
  }
}

function errorEntry(key: string, error: WireErrorName, message: string | null): Coordinator {
  return {
    key,
    nodeId: -1,
    host: '',
    port: -1,
    errorCode: errorCode(error),
    errorMessage: message,
  };
}

/** A share coordinator key has the form `groupId:topicId:partition`. */
function isShareKey(key: string): boolean {
  return /^.+:[\w-]{22}:\d+$/.test(key);
}
