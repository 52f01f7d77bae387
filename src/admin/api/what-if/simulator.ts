import { errorMessage } from '../../../../machines/lib/error-message.ts';
import { ThreadSlots } from '../../../../workers/threads/thread-slots.ts';
import type { RequestSlicer } from '../../../lib/time-slicer.ts';
import type { AdminDependencies } from '../../dependencies.ts';
import { HttpError } from '../../http-error.ts';
import { requireGroup } from '../../route.ts';
import type { WhatIfRequest, WhatIfResponse } from '../types.ts';
import { WHAT_IF_RANGES } from './limits.ts';
import { describeOutcome } from './outcome.ts';
import { buildScenario, SCENARIO_GROUP_ID } from './scenario.ts';

const PENDING_MAX = 3;
const QUEUE_TIMEOUT_MS = 2_000;
const RUN_DEADLINE_MS = 2_000;

export const WHAT_IF_BODY = {
  maxBytes: 16_384,
  schema: {
    type: 'object',
    additionalProperties: false,
    properties: {
      addInstances: { type: 'integer', ...WHAT_IF_RANGES.addInstances },
      threads: { type: 'integer', ...WHAT_IF_RANGES.threads },
      removeProcesses: { type: 'array', maxItems: 100, items: { type: 'string' } },
      standbys: { type: 'integer', ...WHAT_IF_RANGES.standbys },
      assignor: { type: 'string', maxLength: 256 },
    } satisfies Record<keyof WhatIfRequest, object>,
  },
};

type Dependencies = Pick<AdminDependencies, 'coordinator' | 'pool'>;

/**
 * Runs what-if requests on the assignor pool, one at a time. The pool serves jobs in order, so a real
 * assignment waits behind at most one simulated job, which is cut off at {@link RUN_DEADLINE_MS}.
 */
export class Simulator {
  readonly #dependencies: Dependencies;
  readonly #slicer: RequestSlicer;
  readonly #slot = new ThreadSlots(1);
  #pending = 0;

  constructor(dependencies: Dependencies, slicer: RequestSlicer) {
    this.#dependencies = dependencies;
    this.#slicer = slicer;
  }

  async run(
    groupId: string,
    request: WhatIfRequest,
    slicer = this.#slicer,
  ): Promise<WhatIfResponse> {
    this.#pending++;
    try {
      if (this.#pending > PENDING_MAX || !(await this.#slot.acquire(QUEUE_TIMEOUT_MS))) {
        throw new HttpError(429, 'Other what-if requests are running. Try again shortly.');
      }
      return await this.#simulate(groupId, request, slicer).finally(() => this.#slot.release());
    } finally {
      this.#pending--;
    }
  }

  async #simulate(
    groupId: string,
    request: WhatIfRequest,
    slicer: RequestSlicer,
  ): Promise<WhatIfResponse> {
    const { coordinator, pool } = this.#dependencies;
    const { group } = requireGroup(groupId, { coordinator });
    const live = coordinator.problem(groupId);
    if (live === undefined)
      throw new HttpError(409, `Cannot simulate group "${groupId}": its topology is not ready`);
    const scenario = await slicer.run(buildScenario(group, live, request));
    try {
      const result = await pool
        .assign(scenario.problem, { deadlineMs: RUN_DEADLINE_MS })
        .catch((cause: unknown) => {
          throw new HttpError(503, `The simulation did not finish. ${errorMessage(cause)}`, {
            cause,
          });
        });
      const analysis = await result.analysis;
      if (analysis === undefined)
        throw new HttpError(503, 'The simulation was not analyzed in time. Try again shortly.');
      return await slicer.run(describeOutcome(scenario, result, analysis));
    } finally {
      pool.forget(SCENARIO_GROUP_ID);
    }
  }
}
