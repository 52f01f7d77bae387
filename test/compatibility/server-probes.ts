import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { decodeEntries } from '../../src/store/journal/journal-index.ts';
import type { Build, Server } from './build.ts';
import { GROUPS, type Mode, RESOURCE_TYPE, runScenario, withDeployment } from './scenario.ts';
import { collect, shapeOf } from './snapshot.ts';
import { readJournal } from './stored-journal.ts';

const ROUTES = [
  '/',
  '/health/live',
  '/health/ready',
  '/status',
  '/groups',
  '/groups/unknown/state',
  '/groups?limit=0',
  '/groups/not-ready/problem',
  '/charts/group.json?group=orders',
  ...['/instances', '/api/instances', '/api/groups', '/api/classic-groups'],
  '/groups/orders/topology?format=json',
  ...['group', 'members', 'tasks', 'rebalances', 'machines', 'topology'].map(
    (view) => `/api/${view}?group=orders`,
  ),
  '/api/task-history?group=orders&task=0_3',
  '/api/assignment?group=orders&epoch=3',
];
const QUERIES = [
  '/groups?match=ord',
  '/groups?after=expired&limit=1',
  '/groups/orders/journal?word=no-such-word',
  '/groups/orders/journal?match=no-such-text',
];
/** The `configSource` values of topic, broker, cluster-wide and group overrides. */
const OVERRIDE_SOURCES = [1, 2, 3, 8];
/** The key prefix of Kafka's binary records. All other stored values are JSON. */
const RECORD_PREFIX = '10';
/** Runtime metrics vary by platform. The others wait for a diagnosis or a lag sample. */
const VARYING_METRICS =
  /^(nodejs|process)_|^headgate_group_(findings|severity|members|lag_\w+|stalled_tasks|restoring_tasks|deleted_records_total)\{/;

/** Reads everything that the scenario stores. */
export async function readStoredData(server: Server, mode: Mode) {
  const { client, get, log } = server;
  const { clusterId, brokers, topics } = await client.call('Metadata', 12, { topics: null });
  const common = {
    clusterId,
    nodeIds: brokers.map(({ nodeId }) => nodeId),
    groups: await get('/groups'),
    states: await collect(GROUPS, (group) => get(`/groups/${group}/state`)),
    journals: await collect(GROUPS, (group) => readJournal(get, group)),
    descriptions: await client.call('StreamsGroupDescribe', 0, { groupIds: GROUPS }),
    groupConfigs: await readOverrides(server, 'group', GROUPS),
    brokerConfigs: await readOverrides(server, 'broker', ['']),
  };
  if (mode === 'gateway') {
    // If a stored port is in use, the gateway logs that port and listens on another.
    const warnings = log.filter(({ level }) => level === 'warn' || level === 40);
    const ports = brokers.map(
      ({ nodeId, port }) => warnings.find((r) => r.nodeId === nodeId)?.port ?? port,
    );
    return { ...common, ports };
  }
  const groups = ['orders', 'offsets-only'].map((groupId) => ({ groupId, topics: null }));
  return {
    ...common,
    topics,
    topicConfigs: await readOverrides(server, 'topic', ['input', 'changelog']),
    offsets: await client.call('OffsetFetch', 8, { groups }),
  };
}

/** Runs the scenario on an empty store and observes routes, metrics and the JSON written to disk. */
export function probeServer(build: Build, mode: Mode) {
  return withDeployment(mode, async (settings, dataDir) => {
    const observed = await build.serve(settings, async (server) => {
      const { client, get, request } = server;
      const { states, problems } = await runScenario(server, mode);
      // The unknown group adds a series to the error metric.
      await client.call('DeleteGroups', 2, { groupsNames: ['expired', 'unknown'] });
      const metrics = await readMetrics(server);
      if (mode === 'gateway') return { metrics };
      return {
        metrics,
        state: shapeOf(...states),
        problem: shapeOf(...problems),
        journal: shapeOf(...(await Promise.all(GROUPS.map((id) => get(`/groups/${id}/journal`))))),
        queries: await collect(QUERIES, async (path) => {
          // A cursor contains the time of an entry.
          const { cursor, ...result } = await get<{ cursor?: string }>(path);
          return result;
        }),
        routes: await readRoutes(server, ROUTES),
        parameters: await readParameters(server),
        contentTypes: await collect(
          ['/status', '/metrics', '/charts/group.svg'],
          async (path) => (await (await request(path)).blob()).type.split(';')[0],
        ),
      };
    });
    const problemFile = shapeOf(JSON.parse(await readProblemFile(dataDir)));
    return { ...observed, problemFile, stored: await readStoredShapes(dataDir) };
  });
}

/** Runs each `--json` command that needs a server. */
export function probeGroupCommands(build: Build) {
  return withDeployment('standalone', (settings) =>
    build.serve(settings, async (server) => {
      await runScenario(server, 'standalone');
      const admin = `--admin=${server.admin}`;
      const bootstrap = `--bootstrap=127.0.0.1:${server.port}`;
      const argsOf = (command: string, target: string) => [...command.split(' '), target, '--json'];
      const run = (target: string, commands: string[]) =>
        build.runEach(
          commands,
          (command) => argsOf(command, target),
          (output) => shapeOf(JSON.parse(output)),
        );
      return {
        admin: await run(admin, [
          'groups describe orders',
          'groups members orders',
          'groups why orders',
          'assign --group orders',
          'groups topology orders',
        ]),
        bootstrap: await run(bootstrap, [
          'groups list --all',
          'groups members orders',
          'groups offsets orders',
          'groups config orders',
          'groups reset-offsets offsets-only --all-topics --to-earliest',
          'topics list',
          'groups delete-offsets offsets-only --all-topics',
        ]),
        partialFailure: await collect(['groups delete expired orders'], async (command) =>
          shapeOf(await build.json(argsOf(command, bootstrap), { exitCode: 1 })),
        ),
      };
    }),
  );
}

export function readRoutes({ request }: Server, paths: readonly string[]) {
  return collect(paths, async (path) => {
    const response = await request(path);
    return { status: response.status, body: shapeOf(await response.json()) };
  });
}

/** Lists every operation of the OpenAPI description, with its parameters, statuses and JSON keys. */
async function readParameters({ get }: Server): Promise<Set<string>> {
  type Paths = Record<
    string,
    Record<string, { parameters: { name: string }[]; responses: object }>
  >;
  const { paths = {} } = await get<{ paths?: Paths }>('/openapi.json');
  return new Set(
    Object.entries(paths).flatMap(([path, operations]) =>
      Object.entries(operations).flatMap(([method, { parameters, ...operation }]) => [
        `${method} ${path}`,
        ...parameters.map(({ name }) => `${method} ${path} ${name}`),
        ...Object.keys(operation.responses)
          .filter((status) => status !== 'default' && status !== '200')
          .map((status) => `${method} ${path} ${status}`),
        ...new Set(
          JSON.stringify(operation)
            .match(/\w+(?=":\{"(type|enum)")/g)
            ?.map((key) => `${method} ${path} .${key}`),
        ),
      ]),
    ),
  );
}

/** Returns the problem file that the server saved when the custom assignor failed. */
async function readProblemFile(dataDir: string): Promise<string> {
  const [name = ''] = (await readdir(join(dataDir, 'problems'))).sort();
  return readFile(join(dataDir, 'problems', name), 'utf8');
}

async function readOverrides(
  { client }: Server,
  type: keyof typeof RESOURCE_TYPE,
  names: string[],
) {
  const resourceType = RESOURCE_TYPE[type];
  const resources = names.map((resourceName) => ({
    resourceType,
    resourceName,
    configurationKeys: null,
  }));
  const { results } = await client.call('DescribeConfigs', 4, { resources });
  return results.flatMap(({ resourceName, configs }) =>
    configs
      .filter(({ configSource }) => OVERRIDE_SOURCES.includes(configSource))
      .map(({ name, value, configSource }) => `${resourceName}/${name}=${value} (${configSource})`)
      .sort(),
  );
}

/** Covers stored keys that no API returns, such as the journal's totals and pruning index. */
async function readStoredShapes(dataDir: string) {
  const store = new ClassicLevel(dataDir, { keyEncoding: 'hex', createIfMissing: false });
  const stored = await store.iterator().all();
  await store.close();
  // Blocks must hold what single entries and their index did.
  const entries = stored.flatMap(([key, value]) => {
    if (key.startsWith('65')) return [['61', value] as const];
    if (!key.startsWith('64')) return [[key, value] as const];
    return decodeEntries([Buffer.from(key, 'hex'), Buffer.from(value)]).map(
      (entry) => ['60', JSON.stringify(entry)] as const,
    );
  });
  const prefixes = new Set(entries.map(([key]) => key.slice(0, 2)));
  prefixes.delete(RECORD_PREFIX);
  return collect([...prefixes], async (prefix) =>
    shapeOf(
      ...entries.filter(([key]) => key.startsWith(prefix)).map(([, value]) => JSON.parse(value)),
    ),
  );
}

/** Lists metric types, series and labels, except those that vary between runs. */
export async function readMetrics({ request }: Server): Promise<Set<string>> {
  const text = await (await request('/metrics')).text();
  const found = text.split('\n').flatMap((line) => {
    if (line.startsWith('# TYPE ')) return [line.slice('# TYPE '.length)];
    const [, name, labels = ''] = /^(\w+)(?:\{(.*)\})? /.exec(line) ?? [];
    if (name === undefined) return [];
    return labels
      .split(',')
      .map((label) => `${name}{${label.replace(/^(le|version)=.*/, '$1')}}`)
      .concat(`${name}{}`);
  });
  return new Set(found.filter((line) => !VARYING_METRICS.test(line)));
}
