import { readGroupId } from '../../../src/gateway/proxy/request-prefix.ts';
import { decodeBody, reply } from '../../../src/server/api-handler.ts';
import type { Handler, HandlerResult, IncomingRequest } from '../../../src/server/dispatch.ts';
import { replyWithError } from '../../../src/server/reply-with-error.ts';
import { apiByKey } from '../../../src/wire/apis.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import type { FakeBroker } from '../fake-kafka/fake-broker.ts';

/** The request that changes the upstream group for the `step`th time, counting from 1. */
export type Interruption = { readonly step: number; readonly isApplied: boolean };

const UNAVAILABLE = ERROR_CODES.COORDINATOR_NOT_AVAILABLE;

/**
 * Stops a group's migration at a chosen step. From then on the group's requests fail, and responses
 * that were pending are lost, so a gateway that is killed later has not got beyond that step.
 */
export class Interruptions {
  readonly stopped = new Set<string>();
  readonly #plans = new Map<string, Interruption & { count: number }>();

  constructor(broker: FakeBroker) {
    broker.intercept = (request, next) => this.#handle(request, next);
  }

  plan(groupId: string, interruption: Interruption): void {
    this.#plans.set(groupId, { ...interruption, count: 0 });
  }

  end(): void {
    this.#plans.clear();
    this.stopped.clear();
  }

  async #handle(request: IncomingRequest, next: Handler): Promise<HandlerResult> {
    const api = apiByKey(request.apiKey)?.name;
    if (api === 'DescribeGroups') {
      const [groupId = ''] = decodeBody(api, request).groups;
      if (this.stopped.has(groupId))
        return reply(api, request, { groups: [{ groupId, errorCode: UNAVAILABLE }] });
    }
    if (api !== 'JoinGroup' && api !== 'SyncGroup' && api !== 'LeaveGroup') return next(request);
    const groupId = readGroupId(request);
    const failure = replyWithError(api, request, UNAVAILABLE);
    if (this.stopped.has(groupId)) return failure;
    const plan = this.#plans.get(groupId);
    if (plan !== undefined && ++plan.count === plan.step) {
      this.stopped.add(groupId);
      if (!plan.isApplied) return failure;
    }
    const response = await next(request);
    return this.stopped.has(groupId) ? failure : response;
  }
}
