import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ServerDependencies } from '../support/server/in-process-server.ts';
import {
  closeCoordinators,
  createTopics,
  type OpenCoordinator,
  openCoordinator,
} from '../support/server/open-coordinator.ts';
import { ScriptedGroup } from './scripted-group.ts';

const GROUP_RESOURCE = 32;

export const VIEWS = [
  'overview',
  'tasks',
  'lag',
  'rebalances',
  'timeline',
  'epochs',
  'machines',
  'topology',
  'what-if',
  'config',
];

/** Has 12 stateless and 12 stateful tasks. */
export const COUNT_TOPOLOGY = {
  epoch: 0,
  subtopologies: [
    {
      subtopologyId: '0',
      sourceTopics: ['events'],
      repartitionSinkTopics: ['orders-by-key-repartition'],
    },
    {
      subtopologyId: '1',
      repartitionSourceTopics: [{ name: 'orders-by-key-repartition' }],
      stateChangelogTopics: [{ name: 'orders-totals-changelog' }],
    },
  ],
};

/** Gives each test of the enclosing suite a new coordinator, with the 12-partition topic `events`. */
export function withServer(
  settings: Readonly<Record<string, string>> = {},
  dependencies: ServerDependencies = {},
) {
  let folder: string;
  let coordinator: OpenCoordinator;
  let adminPort: string;

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'headgate-console-'));
    // Scripted members are silent while a test inspects the page.
    coordinator = await openCoordinator(
      folder,
      {
        ...settings,
        'group.streams.max.session.timeout.ms': '600000',
        'group.streams.session.timeout.ms': '600000',
        'group.streams.max.heartbeat.interval.ms': '60000',
        'group.streams.min.heartbeat.interval.ms': '500',
        'group.streams.heartbeat.interval.ms': '60000',
      },
      dependencies,
    );
    adminPort = String(coordinator.running.adminAddress?.port);
    await createTopics(coordinator.connection, {
      events: 12,
      'orders-by-key-repartition': 12,
      'orders-totals-changelog': 12,
    });
  });

  afterEach(async () => {
    await closeCoordinators();
    await rm(folder, { recursive: true, force: true });
  });

  return {
    url: (path = '/') => `http://127.0.0.1:${adminPort}/console${path}`,
    address: () => coordinator.running.address,
    connection: () => coordinator.connection,
    group: (
      groupId: string,
      options: Partial<ConstructorParameters<typeof ScriptedGroup>[1]> = {},
    ) => new ScriptedGroup(coordinator.connection, { groupId, topics: ['events'], ...options }),
    async configure(groupId: string, name: string, value: string) {
      const { responses } = await coordinator.connection.request('IncrementalAlterConfigs', {
        resources: [
          { resourceType: GROUP_RESOURCE, resourceName: groupId, configs: [{ name, value }] },
        ],
      });
      if (responses[0]?.errorCode !== 0)
        throw new Error(`Cannot set ${name}: ${responses[0]?.errorMessage}`);
    },
    stop: () => coordinator.close(),
    async restart() {
      coordinator = await openCoordinator(folder, { ...settings, 'admin.port': adminPort });
    },
  };
}
