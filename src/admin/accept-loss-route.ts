import type { LossRefusal } from '../../machines/admin/accept-loss.ts';
import { HttpError } from './http-error.ts';
import { arrayOf, BOOLEAN, INTEGER, objectOf, orNull, STRING } from './json-schema.ts';
import { json, type Route, requireGroup } from './route.ts';
import { GROUP_OWNER } from './scope.ts';

export type AcceptLossBody = {
  /** By default, every topic for which the group is stopped or was last refused. */
  readonly topics?: readonly string[] | undefined;
  readonly execute?: boolean;
};

export type LossView = {
  readonly topic: string;
  readonly role: 'input' | 'changelog' | 'repartition';
  /** Whether the loss has already stopped the group or refused a join. */
  readonly isLost: boolean;
  /** What the acceptance gives up, in sentences. */
  readonly consequence: string;
  /** When an acceptance in advance expires. Null if the topic is lost. */
  readonly expiresAtMs: number | null;
};

export type AcceptLossResponse = {
  readonly groupId: string;
  /** False for a dry run, and if there was no loss to accept. */
  readonly executed: boolean;
  /** Empty if the request names no topics and the group is not refused. */
  readonly losses: readonly LossView[];
};

const STATUSES: Readonly<Record<LossRefusal['kind'], number>> = {
  unavailable: 503,
  unknownGroup: 404,
  unknownTopic: 404,
  notGuarded: 409,
};

export const acceptLossRoute: Route = {
  path: ['groups', ':groupId', 'accept-loss'],
  description: 'acceptance of the loss of topics, which is a dry run unless execute is true',
  scope: GROUP_OWNER,
  acceptsGroupToken: true,
  body: {
    maxBytes: 65_536,
    schema: {
      type: 'object',
      properties: {
        topics: { ...arrayOf({ ...STRING, maxLength: 249 }), minItems: 1, maxItems: 200 },
        execute: BOOLEAN,
      },
      additionalProperties: false,
    },
  },
  // A dry run in the log of changes would look like an acceptance.
  isPoll: (body) => body instanceof Object && (body as AcceptLossBody).execute !== true,
  response: objectOf<AcceptLossResponse>({
    groupId: STRING,
    executed: BOOLEAN,
    losses: arrayOf(
      objectOf<LossView>({
        topic: STRING,
        role: STRING,
        isLost: BOOLEAN,
        consequence: STRING,
        expiresAtMs: orNull(INTEGER),
      }),
    ),
  }),
  errors: {
    404: 'The group does not exist, or does not use one of the topics',
    409: 'Headgate runs standalone or with protocol.profile=kafka, and so refuses no loss',
  },
  async handle({ groupId, body }, dependencies) {
    const { topics = [], execute = false } = body as AcceptLossBody;
    const outcome = await dependencies.acceptLoss({ groupId, topics, execute });
    if (outcome.kind === 'accepted') {
      const { losses } = outcome;
      const executed = execute && losses.length > 0;
      return json({ groupId, executed, losses } satisfies AcceptLossResponse);
    }
    // For a classic group, this gives a more helpful message.
    if (outcome.kind === 'unknownGroup') requireGroup(groupId, dependencies);
    throw new HttpError(STATUSES[outcome.kind], outcome.message, { code: outcome.kind });
  },
};
