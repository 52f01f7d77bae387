/** Probes of the interfaces for those who watch applications. */

import { ScriptedGroup } from '../support/migration/scripted-group.ts';
import { waitFor } from '../support/wait-for.ts';
import { type Build, SERVER_WAIT, type Server } from './build.ts';
import { collect, keysOf, type Probe, shapeOf } from './snapshot.ts';
import { withGateway } from './stored-data.ts';

const ADMIN_TOKEN = 'an-admin-token-for-this-test';
const READ_TOKEN = 'a-read-token-for-this-test';
const SHORT_INTERVALS = {
  'lag.sample.interval.ms': 200,
  'group.streams.assignment.interval.ms': 0,
};

export const OBSERVER_PROBES: Record<string, Probe> = {
  'read-token': (build) =>
    withGateway((settings) => {
      const tokens = { 'admin.token': ADMIN_TOKEN, 'admin.read.token': READ_TOKEN };
      return build.serve({ ...settings, ...tokens }, observeReadToken);
    }),

  observation: (build) =>
    withGateway((settings) =>
      build.serve({ ...settings, ...SHORT_INTERVALS }, async (server) => {
        const [classic, held] = await Promise.all([
          observeClassicGroup(build, server),
          observeHold(server),
        ]);
        return { classic, held };
      }),
    ),
};

/** The group does not exist, so a route that accepts the token returns status 404. */
async function observeReadToken({ admin, log }: Server) {
  const headers = { authorization: `Bearer ${READ_TOKEN}`, 'content-type': 'application/json' };
  const requests = [
    ...['GET /api/groups', 'GET /groups/g/state', 'GET /groups/g/joined?clientId=a'],
    ...['POST /api/what-if?group=g', 'POST /groups/g/rebalance', 'GET /store/backup'],
  ];
  const responses = await collect(requests, async (request) => {
    const [method = '', path] = request.split(' ');
    const body = method === 'POST' ? '{}' : null;
    const response = await fetch(`http://${admin}${path}`, { method, headers, body });
    const { code } = (await response.json()) as { code?: string };
    return { status: response.status, access: response.headers.get('Headgate-Access'), code };
  });
  const findLine = () => log.find((line) => line.tokenKind && 'groupId' in line);
  return {
    responses,
    logLine: shapeOf(await waitFor('the logged request', findLine, SERVER_WAIT)),
  };
}

async function observeClassicGroup(build: Build, server: Server) {
  const group = scriptedGroup(server, 'classic');
  try {
    await group.sharing(group.classic('a'));
    await group.until('the lag', async () => {
      const response = await server.get<{ lag?: unknown }>('/api/classic-group?group=classic');
      return response.lag;
    });
    const flags = [`--admin=${server.admin}`, `--bootstrap=127.0.0.1:${server.port}`, '--json'];
    return {
      list: keysOf(await server.get('/api/classic-groups')),
      commands: await collect(['describe', 'members'], async (command) => {
        const keys = keysOf(await build.json(['groups', command, 'classic', ...flags]));
        // The group has findings only if the machine is slow.
        return new Set([...keys].filter((key) => !key.includes('.findings[]')));
      }),
    };
  } finally {
    group.kill();
  }
}

/** The tasks that are to move to a second member wait, because it has disconnected. */
async function observeHold(server: Server) {
  const group = scriptedGroup(server, 'held');
  const read = (path: string, pattern: RegExp) =>
    waitFor(
      `${pattern} in ${path}`,
      async () => {
        const keys = [...keysOf(await server.get(path))].filter((key) => pattern.test(key));
        return keys.length > 0 ? new Set(keys) : undefined;
      },
      SERVER_WAIT,
    );
  try {
    const holder = group.streams('a');
    await group.sharing(holder);
    await holder.pause();
    const receiver = group.streams('b');
    await receiver.pause();
    receiver.kill();
    return {
      state: await read('/groups/held/state', /\.holds\[\]\.\w+$/),
      waitingFor: await read('/groups/held/state', /\.hold\.\w+$/),
      tasks: await read('/api/tasks?group=held', /\.hold\.\w+$/),
    };
  } finally {
    group.kill();
  }
}

function scriptedGroup({ port, admin }: Server, groupId: string): ScriptedGroup {
  return new ScriptedGroup({ port, adminPort: Number(admin.split(':')[1]) }, groupId, 20);
}
