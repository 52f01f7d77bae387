import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { projectRoot } from '../support/oracle.ts';
import type { HistoryHeader, Step } from './history.ts';
import type { Difference } from './known-differences.ts';
import type { Servers, Session } from './play-history.ts';

/** The exports of `test/recorded/runner`, which sends requests through the oracle's RPC bridge. */
type Runner = {
  readonly Bridge: new (server: { host: string; port: number }) => Bridge;
  readonly Play: new (options: { trace: HistoryHeader; bridge: Bridge }) => RecordedPlay;
  readonly differences: (
    expected: unknown,
    got: unknown,
    options: { exactMessage: boolean; countTasks: boolean },
  ) => readonly Difference[];
  readonly awaitCoordinator: (server: { host: string; port: number }) => Promise<void>;
};
type Bridge = {
  call(request: Record<string, unknown>): Promise<{ body?: Record<string, unknown> }>;
  close(): void;
};
type RecordedPlay = {
  setUp(): Promise<void>;
  step(step: Step): Promise<unknown>;
  tearDown(): Promise<void>;
};

export type Address = { readonly host: string; readonly port: number };
export type ServersUnderTest = {
  readonly servers: Servers;
  /** Whether Headgate advertises the API in ApiVersions. */
  readonly supportsApi: (api: string) => boolean;
  close(): void;
};

/** Opens one RPC bridge to each server, to be reused by consecutive histories. */
export async function openServers(kafka: Address, headgate: Address): Promise<ServersUnderTest> {
  const runner = await loadRunner();
  await Promise.all([runner.awaitCoordinator(kafka), runner.awaitCoordinator(headgate)]);
  const bridges = { kafka: new runner.Bridge(kafka), headgate: new runner.Bridge(headgate) };
  const sessionFactory =
    (bridge: Bridge) =>
    (header: HistoryHeader): Session => {
      const play = new runner.Play({ trace: header, bridge });
      return {
        setUp: () => play.setUp(),
        step: (step) => play.step(step),
        dispose: () => play.tearDown(),
      };
    };
  const served = await servedKeys(bridges.headgate);
  return {
    servers: {
      kafka: sessionFactory(bridges.kafka),
      headgate: sessionFactory(bridges.headgate),
      compare: (_, expected, got) =>
        runner.differences(expected, got, { exactMessage: false, countTasks: false }),
    },
    supportsApi: (api) => served.has(API_KEYS[api] ?? -1),
    close: () => {
      bridges.kafka.close();
      bridges.headgate.close();
    },
  };
}

async function loadRunner(): Promise<Runner> {
  const modules = await Promise.all(
    ['bridge', 'play', 'answers', 'servers'].map((name) => {
      const file = join(projectRoot, 'test', 'recorded', 'runner', `${name}.mjs`);
      return import(pathToFileURL(file).href) as Promise<Partial<Runner>>;
    }),
  );
  return Object.assign({}, ...modules) as Runner;
}

async function servedKeys(bridge: Bridge): Promise<ReadonlySet<number>> {
  const { body } = await bridge.call({ api: 'API_VERSIONS', version: 0, body: {} });
  const keys = body?.['apiKeys'] as readonly { apiKey: number }[] | undefined;
  if (keys === undefined) throw new Error('The ApiVersions response has no apiKeys');
  return new Set(keys.map(({ apiKey }) => apiKey));
}

/** The keys of the APIs that a history may use. */
const API_KEYS: Readonly<Record<string, number>> = {
  OFFSET_COMMIT: 8,
  OFFSET_FETCH: 9,
  JOIN_GROUP: 11,
  HEARTBEAT: 12,
  LEAVE_GROUP: 13,
  SYNC_GROUP: 14,
  DESCRIBE_GROUPS: 15,
  LIST_GROUPS: 16,
  CREATE_TOPICS: 19,
  DELETE_TOPICS: 20,
  DESCRIBE_CONFIGS: 32,
  CREATE_PARTITIONS: 37,
  DELETE_GROUPS: 42,
  INCREMENTAL_ALTER_CONFIGS: 44,
  OFFSET_DELETE: 47,
  CONSUMER_GROUP_HEARTBEAT: 68,
  CONSUMER_GROUP_DESCRIBE: 69,
  SHARE_GROUP_HEARTBEAT: 76,
  STREAMS_GROUP_DESCRIBE: 89,
  STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE: 93,
};
