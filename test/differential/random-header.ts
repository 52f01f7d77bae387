import type { Chance } from './chance.ts';
import type { Fields, HistoryHeader } from './history.ts';
import { randomTopology, randomVariants } from './random-topology.ts';

/** Maps each member alias to the alias that it uses after restarting as a static member. */
const ALIASES = { A: 'F', B: 'G', C: 'H', D: 'I', E: 'J' } as const;

/** Generates the topics, topologies, members and group configs of a history. */
export function randomHeader(chance: Chance): HistoryHeader {
  const main = randomTopology(chance);
  // While a source topic is missing, Kafka fails most heartbeats of members with an endpoint. Half
  // of the histories therefore start without endpoints.
  const endpoints = chance.percent(50);
  return {
    name: `seed-${chance.seed}`,
    title: `random history from seed ${chance.seed}`,
    rules: [],
    seed: chance.seed,
    awaitInternalTopics: true,
    topics: randomTopics(chance),
    topologies: { default: main, ...randomVariants(chance, main) },
    members: Object.fromEntries(
      Object.entries(ALIASES).flatMap(([alias, later]) =>
        randomIncarnations(chance, { alias, later, endpoints }),
      ),
    ),
    groupConfigs: randomConfigs(chance),
  };
}

/** Generates the source topics, and sometimes existing internal topics of arbitrary size. */
function randomTopics(chance: Chance): Readonly<Record<string, number>> {
  const internal = chance.percent(25) ? chance.some(['r1', 'store0a', 'store1a'], 50) : [];
  const names = ['in1', 'in2', ...internal];
  const width = chance.between(1, 4);
  const isEven = chance.percent(50);
  return Object.fromEntries(names.map((name) => [name, isEven ? width : chance.between(1, 4)]));
}

/**
 * Timeouts are longer than any history, so that results do not depend on timing. The assignment
 * interval is never set (see `EXCLUDED_CASES`).
 */
function randomConfigs(chance: Chance): Fields {
  return chance.pick<Fields>([
    { 'streams.task.offset.interval.ms': 50000 },
    { 'streams.num.standby.replicas': 1 },
    { 'streams.num.standby.replicas': 1 },
    { 'streams.num.standby.replicas': 2 },
    { 'streams.rack.aware.assignment.tags': 'zone' },
    { 'streams.acceptable.recovery.lag': 7 },
    { 'streams.task.offset.interval.ms': 50000 },
    { 'streams.num.standby.replicas': 2, 'streams.heartbeat.interval.ms': 6000 },
    { 'streams.num.standby.replicas': 1, 'streams.assignor.name': 'sticky' },
    { 'streams.session.timeout.ms': 50000 },
    { 'streams.initial.rebalance.delay.ms': 600000 },
  ]);
}

/** Generates a member and, if it is static, its replacement, which usually has the same fields. */
function randomIncarnations(
  chance: Chance,
  { alias, later, endpoints }: { alias: string; later: string; endpoints: boolean },
): readonly (readonly [alias: string, fields: Fields])[] {
  const fields = randomFields(chance, endpoints);
  if (!chance.percent(40)) return [[alias, fields]];
  const instanceId = `i${alias}`;
  const laterFields = chance.percent(70) ? fields : randomFields(chance, endpoints);
  return [
    [alias, { ...fields, instanceId }],
    [later, { ...laterFields, instanceId }],
  ];
}

function randomFields(chance: Chance, endpoints: boolean): Fields {
  return {
    processId: chance.pick(['p1', 'p2', 'p3']),
    ...(chance.percent(20) ? { rackId: 'r1' } : {}),
    ...(chance.percent(30) ? { clientTags: randomTags(chance) } : {}),
    ...(endpoints && chance.percent(50) ? { userEndpoint: randomEndpoint(chance) } : {}),
    ...(chance.percent(40) ? { iq: true } : {}),
    ...(chance.percent(25) ? { version: 0 } : {}),
  };
}

export function randomTags(chance: Chance): readonly Fields[] {
  return chance
    .some(['zone', 'rack'], 70)
    .map((key) => ({ key, value: chance.pick(['one', 'two']) }));
}

export function randomEndpoint(chance: Chance): Fields {
  return { host: 'localhost', port: chance.pick([7001, 7002]) };
}
