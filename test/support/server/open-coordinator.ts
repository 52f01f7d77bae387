import type { RunningCoordinator } from '../../../src/app/coordinator.ts';
import type { ClientConnection } from '../../../src/client/connection.ts';
import type { RecordingLogger } from '../recording-logger.ts';
import { type ServerDependencies, type Settings, startInProcess } from './in-process-server.ts';

/** An in-process standalone coordinator and a client connected to it. */
export type OpenCoordinator = {
  readonly running: RunningCoordinator;
  readonly connection: ClientConnection;
  readonly log: RecordingLogger;
  /** Fetches a path from the admin server and returns the body. */
  get(path: string): Promise<string>;
  /** Stops the coordinator and releases its data directory. */
  close(): Promise<void>;
};

const open = new Set<OpenCoordinator>();

/** Closes any coordinators that a failed test left open. */
export async function closeCoordinators(): Promise<void> {
  for (const coordinator of open) await coordinator.close();
}

/** Starts a coordinator on free ports, without rebalance delays unless `settings` adds them. */
export async function openCoordinator(
  folder: string,
  settings: Settings = {},
  dependencies: ServerDependencies = {},
): Promise<OpenCoordinator> {
  const running = await startInProcess(
    {
      'data.dir': folder,
      'assignor.threads': '1',
      'assignor.answer.wait.ms': '5000',
      'group.streams.initial.rebalance.delay.ms': '0',
      'group.streams.assignment.interval.ms': '0',
      ...settings,
    },
    dependencies,
  );
  const opened: OpenCoordinator = {
    running,
    connection: await running.connect('scripted'),
    log: running.log,
    get: async (path) => (await fetch(running.adminUrl + path)).text(),
    close() {
      open.delete(opened);
      return running.stop();
    },
  };
  open.add(opened);
  return opened;
}

export async function createTopics(
  connection: ClientConnection,
  partitionCounts: Readonly<Record<string, number>>,
): Promise<void> {
  const { topics } = await connection.request('CreateTopics', {
    topics: Object.entries(partitionCounts).map(([name, numPartitions]) => ({
      name,
      numPartitions,
      replicationFactor: 1,
    })),
    timeoutMs: 5_000,
  });
  const failed = topics.filter(({ errorCode }) => errorCode !== 0);
  if (failed.length > 0) throw new Error(`Cannot create topics: ${JSON.stringify(failed)}`);
}
