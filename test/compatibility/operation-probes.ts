/** Probes of drains, lag and scaling, and of the declared metrics and types. */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { GroupStateResponse } from '../../src/admin/views.ts';
import { WireClient } from '../support/server/wire-client.ts';
import { post, RunningDrain } from './running-drain.ts';
import { collect, keysOf, type Probe, shapeOf } from './snapshot.ts';
import { withGateway } from './stored-data.ts';

/** The types whose values appear in JSON, although no scenario produces all of them. */
const ENUM_TYPES = [
  ...['DecisionCause', 'DrainState', 'FindingKind', 'InterimReason', 'Progress', 'Severity'],
  ...['WarmupStatus', 'Cause', 'WaitingKind', 'HTTP_ERROR_CODES'],
  ...['GroupVerdict', 'PauseGap', 'TokenKind'],
  ...['TaskHoldReason', 'MemberHoldReason', 'StagedHoldReason'],
];
const DECLARATIONS = [
  'src/client/client-api.d.ts',
  'src/description/plugin-api.d.ts',
  'src/library/embedded-api.d.ts',
  'machines/charts/machines-api.d.ts',
];

/** The limit makes some tasks of the drain wait for a slot, so that the probe sees that status too. */
const DRAIN_SETTINGS = { 'lag.sample.interval.ms': 200, 'group.streams.num.warmup.replicas': 2 };

export const OPERATION_PROBES: Record<string, Probe> = {
  /** Observes a gateway's routes and commands during and after a drain. */
  operations: (build) =>
    withGateway((settings) =>
      build.serve({ ...settings, ...DRAIN_SETTINGS }, async (server) => {
        const { admin, get, port } = server;
        const drain = new RunningDrain('g', () => WireClient.connect(port));
        const run = async (command: string) =>
          keysOf(await build.json(['groups', ...command.split(' '), `--admin=${admin}`, '--json']));
        const send = async (path: string, body: object) => {
          const response = await post(admin, path, body);
          const json = (await response.json()) as { code?: string };
          return { status: response.status, code: json.code, body: shapeOf(json) };
        };
        const leaving = { processIds: ['leaving'] };
        try {
          await drain.start(admin, build.main);
          await drain.group.until('a lag history', async () => {
            const { history } = await get<{ history: unknown[] }>('/api/lag?group=g');
            return history.length > 0;
          });
          // A task waits for a warm-up slot only after its changelog has been measured.
          // A warm-up has a lag only after its member's next heartbeat.
          await drain.group.until('the plan of the drain', async () => {
            const { state, pending } = await get<GroupStateResponse>('/groups/g/state');
            return (
              state === 'Stable' &&
              pending.staged.some(({ warming }) => warming === 'noRoom') &&
              pending.staged.some(({ warming, lag }) => warming === 'warmup' && lag !== null)
            );
          });
          const views = ['group', 'members', 'tasks', 'config', 'lag', 'machine-events'];
          const paths = ['/groups/g/state', '/groups/g/scaling', '/api/groups'];
          return {
            routes: await collect(
              [...paths, ...views.map((view) => `/api/${view}?group=g`)],
              async (path) => withoutTaskIds(keysOf(await get(path))),
            ),
            commands: await collect(['lag g'], run),
            whatIf: await send('/api/what-if?group=g', { addInstances: 1, standbys: 1 }),
            waiting: await send('/groups/g/drain', leaving),
            unknownProcess: await send('/groups/g/drain', { hosts: ['unknown'] }),
            lastProcess: await send('/groups/g/drain', { clientIds: ['staying'] }),
            drainCommand: shapeOf(await drain.finish()),
            safe: await send('/groups/g/drain', leaving),
            undone: await send('/groups/g/undrain', leaving),
            notDraining: await send('/groups/g/drain', { ...leaving, checkOnly: true }),
            rebalanceCommand: await run('rebalance g'),
          };
        } finally {
          await drain.stop();
        }
      }),
    ),

  /** Other tests check that the manual lists exactly the exported metrics. */
  async declarations({ root }) {
    const read = (file: string) => readFile(join(root, file), 'utf8');
    const code = withoutComments(await readSource(root));
    const page = await read('docs/reference/metrics.md');
    const metrics = page.matchAll(/\b(headgate_\w+)(?:\{([\w,]+)\})?/g);
    return {
      metrics: new Set(
        [...metrics].flatMap(([, name = '', labels]) => [
          name,
          ...(labels?.split(',').map((label) => `${name}{${label}}`) ?? []),
        ]),
      ),
      enums: await collect(ENUM_TYPES, async (name) => {
        const union = new RegExp(
          `^(?:export )?(?:type|const) ${name} =([\\s|[]*'[^;]*);`,
          'm',
        ).exec(code)?.[1];
        return new Set(union?.match(/(?<=\s')[^']+(?=')/g));
      }),
      types: await collect(DECLARATIONS, async (file) => declaredNames(await read(file))),
    };
  },
};

export async function readSource(root: string): Promise<string> {
  let code = '';
  for (const folder of ['actors', 'machines', 'src', 'workers']) {
    for (const file of await readdir(join(root, folder), { recursive: true })) {
      if (file.endsWith('.ts')) code += await readFile(join(root, folder, file), 'utf8');
    }
  }
  return code;
}

/** Task ids serve as keys in some objects, and depend on which tasks warm up first. */
function withoutTaskIds(paths: ReadonlySet<string>): Set<string> {
  return new Set([...paths].map((path) => path.replace(/\.\d+_\d+/, '.TASK')));
}

function withoutComments(code: string): string {
  return code.replace(/^\s*(\/\*\*[\s\S]*?\*\/|\/\/.*)/gm, '');
}

/** Lists each exported type and function of a declaration file, and the members of each. */
function declaredNames(code: string): Set<string> {
  const declarations = withoutComments(code).split(/^export (?:declare )?\w+ /m);
  const privateClasses = [...withoutComments(code).matchAll(/^declare class (\w+) \{[^}]*\}/gm)];
  return new Set(
    declarations.slice(1).flatMap((declaration) => {
      const name = /^\w+/.exec(declaration)?.[0] ?? '';
      const bases = /^\w+ extends ([\w, ]+) \{/.exec(declaration)?.[1]?.split(', ') ?? [];
      const inherited = privateClasses.filter(([, base = '']) => bases.includes(base));
      const members = [declaration, ...inherited.map(([text]) => text.replaceAll(' get ', ' '))]
        .join('\n')
        .matchAll(/^ {2}(?:readonly )?'?([\w.]+)'?\??[:(]/gm);
      return [name, ...[...members].map(([, member]) => `${name}.${member}`)];
    }),
  );
}
