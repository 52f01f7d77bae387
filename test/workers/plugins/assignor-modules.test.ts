import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'chai';
import type { GroupResult } from '../../../machines/model/assignment.ts';
import type { TaskList } from '../../../machines/model/tasks.ts';
import { listResult } from '../../../workers/encoding/encode.ts';
import { AssignorModuleError } from '../../../workers/plugins/assignor-modules.ts';
import { assignmentMember, tasks } from '../../support/assignors/assignment.ts';
import {
  CustomAssignorFixture,
  customAssignorProblem,
} from '../../support/assignors/custom-assignor-fixture.ts';
import { rejectionOf } from '../../support/rejection-of.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';
import { waitFor, waitForExit } from '../../support/wait-for.ts';

const GOOD_AND_HANGING = `
export default ({ groupId, tasks, members: [first, second] }) => {
  if (groupId === 'hangs') for (;;);
  const all = tasks.map(({ taskId }) => taskId);
  return { [first.memberId]: { active: all }, [second.memberId]: { standby: all } };
};`;

/** A module that spawns a process, writes its pid to a file and then fails. */
const SPAWNING_MODULE = `
import { execSync, spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
const startFor = (groupId) => {
  const { pid } = spawn('sleep', ['600'], { stdio: 'inherit' });
  writeFileSync(new URL(groupId, import.meta.url), String(pid));
};
const faults = {
  'runs a command': () => execSync('echo $$ > "runs a command" && exec sleep 600', {
    cwd: new URL('.', import.meta.url),
  }),
  'orphans a child': (groupId) => {
    startFor(groupId);
    process.exit();
  },
  'orphans a child, and exhausts memory': (groupId) => {
    startFor(groupId);
    const allocations = [];
    for (;;) allocations.push(Buffer.alloc(1e7, 1));
  },
};
export default ({ groupId }) => faults[groupId](groupId);
`;

describe('custom assignors', function () {
  this.timeout(60_000);
  const fixture = new CustomAssignorFixture();

  afterEach(() => fixture.close());

  describe('circuit breaker', () => {
    const FIXED = 'fixed';
    const FAILS_UNTIL_FIXED = `
      import { existsSync } from 'node:fs';
      export default ({ groupId, tasks, members: [first, second] }) => {
        const isFixed = existsSync(new URL('${FIXED}', import.meta.url));
        if (groupId === 'failing' && !isFixed) throw new Error('failing');
        const all = tasks.map(({ taskId }) => taskId);
        return { [first.memberId]: { active: all }, [second.memberId]: { standby: all } };
      };`;
    const FAILED = 'Assignor module failed to provide an assignment';
    const RECOVERED = 'Assignor module recovered';

    /** Returns a function that assigns groups in sequence and collects their fault codes. */
    const faultCollector = (assign: (groupId: string) => Promise<GroupResult>) => {
      return async (...groups: readonly string[]) => {
        const faults: (string | undefined)[] = [];
        for (const group of groups) faults.push((await assign(group)).fallback?.fault);
        return faults;
      };
    };
    const logLines = () =>
      fixture.logs.map(([text, fields]) => {
        const { groupId, fault } = fields as Record<string, unknown>;
        return [text, groupId, fault];
      });

    it('opens for a group after three failures, backs off, and warns when the fault changes', () =>
      inTemporaryFolder(async (folder) => {
        const assign = await fixture.start(folder, FAILS_UNTIL_FIXED);
        const faults = faultCollector(assign);
        expect(
          await faults('failing', 'healthy', 'failing', 'failing', 'failing', 'healthy'),
        ).to.deep.equal([...['threw', undefined, 'threw', 'threw'], ...['resting', undefined]]);
        fixture.nowMs += 9_999;
        expect(await faults('failing')).to.deep.equal(['resting']);
        fixture.nowMs += 1;
        expect(await faults('failing')).to.deep.equal(['threw']);
        fixture.nowMs += 19_999;
        expect((await assign('failing')).fallback?.reason).to.match(
          /^The circuit breaker is open until 1970-01-01T00:00:30Z after 4 consecutive failures; the first rebalance after that retries the module\. Last failure: failing \(at /,
        );
        await writeFile(join(folder, FIXED), '');
        fixture.nowMs += 1;
        expect(await faults('failing', 'failing')).to.deep.equal([undefined, undefined]);
        expect(logLines()).to.deep.equal([
          [FAILED, 'failing', 'threw'],
          [FAILED, 'failing', 'resting'],
          [FAILED, 'failing', 'threw'],
          [FAILED, 'failing', 'resting'],
          [RECOVERED, 'failing', undefined],
        ]);
      }));

    it('opens for all groups when the module can no longer be loaded', () =>
      inTemporaryFolder(async (folder) => {
        const faults = faultCollector(await fixture.start(folder, FAILS_UNTIL_FIXED));
        await writeFile(join(folder, 'mine.mjs'), 'export default (');
        expect(await faults('healthy', 'failing', 'healthy', 'a', 'b', 'healthy')).to.deep.equal([
          ...[undefined, 'threw'],
          ...['load', 'load', 'load', 'resting'],
        ]);
        await writeFile(join(folder, 'mine.mjs'), FAILS_UNTIL_FIXED);
        fixture.nowMs += 10_000;
        expect(await faults('healthy', 'a')).to.deep.equal([undefined, undefined]);
      }));
  });

  it('may hold 45 MiB under the smallest memory limit, also in a clone', () =>
    inTemporaryFolder(async (folder) => {
      const source = `globalThis.table = Buffer.alloc(45 * 2 ** 20, 1);
        await new Promise((resolve) => setTimeout(resolve, 500));${GOOD_AND_HANGING}`;
      const assign = await fixture.start(folder, source);
      expect((await assign('healthy')).fallback?.reason).to.equal(undefined);
    }));

  it('do not delay built-in assignors when they hang, and time out their queued groups', () =>
    inTemporaryFolder(async (folder) => {
      const assign = await fixture.start(folder, GOOD_AND_HANGING, {
        timeoutMs: 1_200,
        queueTimeoutMs: 600,
      });
      const order: string[] = [];
      const assignAndRecord = async (groupId: string) => {
        const { fallback } = await assign(groupId);
        order.push(`${groupId}: ${fallback?.fault ?? 'good'}`);
      };
      // Wait for the pool's thread to start.
      await assign('built-in', { assignor: 'sticky' });
      const hanging = ['hangs', 'good', 'good'].map(assignAndRecord);
      for (let run = 0; run < 5; run++) await assign('built-in', { assignor: 'sticky' });
      order.push('five built-in runs');
      await Promise.all(hanging);
      expect(order).to.deep.equal([
        'five built-in runs',
        ...['good: busy', 'good: busy', 'hangs: timeout'],
      ]);
    }));

  it('fall back immediately when their queue is full, without filling the built-in queue (OFF-6)', () =>
    inTemporaryFolder(async (folder) => {
      const bounds = { timeoutMs: 900, queueTimeoutMs: 30_000, waitingMax: 4, queueMax: 1 };
      const assign = await fixture.start(folder, GOOD_AND_HANGING, bounds);
      const order: string[] = [];
      const assignAndRecord = async (groupId: string, overrides = {}) => {
        const { fallback } = await assign(groupId, overrides);
        order.push(`${groupId}: ${fallback?.reason ?? 'good'}`);
      };
      await assign('built-in', { assignor: 'sticky' });
      const waiting = ['hangs', ...Array(4).fill('good')].map((groupId) =>
        assignAndRecord(groupId),
      );
      const overflow = Array.from({ length: 2 }, () => assignAndRecord('overflow'));
      const builtIn = Array.from({ length: 2 }, () =>
        assignAndRecord('built-in', { assignor: 'sticky' }),
      );
      await Promise.all([...overflow, ...builtIn]);
      expect(order.splice(0).toSorted()).to.deep.equal([
        ...Array(2).fill('built-in: good'),
        ...Array(2).fill("overflow: The module's queue is full (4 groups)"),
      ]);
      await Promise.all(waiting);
      expect(order).to.deep.equal([
        'hangs: The module did not respond within 900 ms',
        ...Array(4).fill('good: good'),
      ]);
    }));

  it('have their placements attributed to the assignor instead of to built-in heuristics', () =>
    inTemporaryFolder(async (folder) => {
      const assign = await fixture.start(
        folder,
        `
        export default ({ groupId, tasks, members: [first, second] }) => {
          if (groupId === 'failing') throw new Error('failing');
          const all = tasks.map(({ taskId }) => taskId);
          return { [first.memberId]: { standby: all }, [second.memberId]: { active: all } };
        };`,
      );
      const reasonsOf = async (groupId: string, [a, b]: Readonly<[TaskList?, TaskList?]> = []) => {
        const members = [
          assignmentMember('a', { processId: 'a', active: a ?? [] }),
          assignmentMember('b', { processId: 'b', standby: b ?? [] }),
        ];
        const { analysis } = await assign(groupId, { members });
        const reasons = (await analysis)?.reasons;
        const [active, standbyOfA] = [
          reasons?.forActives('0')(0),
          reasons?.forStandbys('a', '0')(0),
        ];
        return [active, standbyOfA];
      };
      const standbyPlaced = { leaving: 'tooFewCopies', landing: 'assignor' };
      expect(await reasonsOf('new')).to.deep.equal([
        { leaving: 'unheard', landing: 'assignor' },
        standbyPlaced,
      ]);
      const both = tasks({ 0: [0, 1] });
      expect(await reasonsOf('above share', [both])).to.deep.equal([
        { leaving: 'assignor', landing: 'assignor' },
        standbyPlaced,
      ]);
      expect(await reasonsOf('standby promoted', [both, both])).to.deep.equal([
        { leaving: 'assignor', landing: 'assignor' },
        { leaving: 'copyPromoted', landing: 'assignor' },
      ]);
      expect(await reasonsOf('failing')).to.deep.equal([
        { leaving: 'unheard', landing: 'belowShare' },
        undefined,
      ]);
    }));

  it('restart after an idle exit, which is logged at most once a minute', () =>
    inTemporaryFolder(async (folder) => {
      const assign = await fixture.start(
        folder,
        `
        export default ({ groupId, tasks, members: [first, second] }) => {
          if (groupId === 'late') setTimeout(() => { throw new Error('later'); }, 10);
          if (groupId === 'killed') setTimeout(() => process.kill(process.pid, 'SIGKILL'), 10);
          const all = tasks.map(({ taskId }) => taskId);
          return { [first.memberId]: { active: all }, [second.memberId]: { standby: all } };
        };`,
      );
      const assignAndAwaitExit = async (groupId: string) => {
        const { length } = fixture.idleEnds;
        expect((await assign(groupId)).fallback, groupId).to.equal(undefined);
        await waitFor('the idle exit', async () =>
          fixture.idleEnds.length > length ? true : undefined,
        );
      };
      await assignAndAwaitExit('late');
      await assignAndAwaitExit('killed');
      fixture.nowMs += 60_000;
      await assignAndAwaitExit('killed');
      expect((await assign('good')).fallback).to.equal(undefined);
      expect(fixture.idleEnds).to.deep.equal(Array(3).fill(['mine', 'ended']));
      const ENDED = 'Assignor module process exited while idle';
      const logLines = fixture.logs.map(([text, fields]) => [
        text,
        { ...fields, reason: (fields as { reason: string }).reason.replace(/ \(at .*\)$/, '') },
      ]);
      const common = { assignor: 'mine', fault: 'ended' };
      expect(logLines).to.deep.equal([
        [ENDED, { ...common, reason: 'Uncaught error: later', ends: 1 }],
        [ENDED, { ...common, reason: 'The module process exited with SIGKILL', ends: 2 }],
      ]);
    }));

  it('are killed together with their child processes', () =>
    inTemporaryFolder(async (folder) => {
      const withShortTimeout = await fixture.start(folder, SPAWNING_MODULE, { timeoutMs: 300 });
      const withLongTimeout = await fixture.start(folder, SPAWNING_MODULE);
      for (const [groupId, fault, assign] of [
        ['runs a command', 'timeout', withShortTimeout],
        ['orphans a child', 'ended', withLongTimeout],
        ['orphans a child, and exhausts memory', 'memory', withLongTimeout],
      ] as const) {
        expect((await assign(groupId)).fallback?.fault, groupId).to.equal(fault);
        await waitForExit(Number(await readFile(join(folder, groupId), 'utf8')));
      }
    }));

  it('are not called when there is nothing to assign', () =>
    inTemporaryFolder(async (folder) => {
      const assign = await fixture.start(
        folder,
        'export default () => { throw new Error("called"); }',
      );
      const { fallback, ...result } = await assign('empty', { subtopologies: [] });
      const { unassigned } = listResult(
        { ...customAssignorProblem('empty'), subtopologies: [] },
        result,
      );
      expect([fallback, unassigned]).to.deep.equal([undefined, []]);
    }));

  it('stop loading when aborted, and leave no process running', () =>
    inTemporaryFolder(async (folder) => {
      await writeFile(
        join(folder, 'slow.mjs'),
        `import { writeFileSync } from 'node:fs';
        writeFileSync(new URL('pid', import.meta.url), String(process.pid));
        for (;;);`,
      );
      const stopping = new AbortController();
      const { signal } = stopping;
      const files = { slow: join(folder, 'slow.mjs') };
      const rejection = rejectionOf(fixture.open(files, { timeoutMs: 400, signal }));
      const pid = await waitFor('the module to be loading', async () => {
        const text = await readFile(join(folder, 'pid'), 'utf8').catch(() => '');
        return text === '' ? undefined : Number(text);
      });
      stopping.abort();
      expect(await rejection).to.equal(signal.reason);
      await waitForExit(pid);
      expect(await rejectionOf(fixture.open(files, { timeoutMs: 400, signal }))).to.equal(
        signal.reason,
      );
    }));

  it('fail at startup with one error that lists every unusable module', () =>
    inTemporaryFolder(async (folder) => {
      const texts: Readonly<Record<string, string>> = {
        none: 'export const assign = () => {};',
        broken: '// One\nexport default );\n',
        throws: "throw new Error('at once');",
        exits: 'process.exit(3);',
        fine: 'export default () => ({});',
      };
      for (const [name, text] of Object.entries(texts)) {
        await writeFile(join(folder, `${name}.mjs`), text);
      }
      const files = [...Object.keys(texts), 'gone'].map((name) => [
        name,
        join(folder, `${name}.mjs`),
      ]);
      const open = fixture.open(Object.fromEntries(files), { timeoutMs: 400 });
      const error = await rejectionOf(open);
      expect(error).to.be.instanceOf(AssignorModuleError);
      const lines = (error as Error).message.replaceAll(folder, '').split('\n');
      const [none, broken, throws, exits, gone] = lines;
      expect(lines).to.have.length(5);
      expect(none).to.equal(
        'Cannot use assignor module "none" (/none.mjs): The default export has type undefined, expected a function',
      );
      expect(broken).to.match(
        /^Cannot use assignor module "broken" \(\/broken.mjs\): SyntaxError: .* \(at (file:\/\/)?\/broken.mjs:2\)$/,
      );
      expect(throws).to.match(/"throws" \(\/throws.mjs\): at once/);
      expect(exits).to.match(/"exits" \(\/exits.mjs\): The module process exited with code 3$/);
      expect(gone).to.equal(
        'Cannot use assignor module "gone" (/gone.mjs): The file does not exist',
      );
    }));
});
