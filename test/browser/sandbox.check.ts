import { isDeepStrictEqual } from 'node:util';
import { expect } from 'chai';
import type { Locator, Page } from 'playwright-core';
import type { ProcessStatus, SandboxResponse } from '../../src/cli/demo/sandbox-api.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import type { Timeline } from '../../src/history/timeline/types.ts';
import { FakeIo } from '../support/fake-io.ts';
import { withDemo } from '../support/running-demo.ts';
import { waitFor } from '../support/wait-for.ts';
import {
  expectAccessible,
  expectAccessibleAtBothWidths,
  expectCount,
  expectInView,
  link,
  rows,
  see,
  withPage,
} from './browser.ts';
import { withServer } from './console-server.ts';
import type { ScriptedGroup } from './scripted-group.ts';

describe('the sandbox in the console', () => {
  let page: Page;
  withPage((opened) => {
    page = opened;
  });
  const press = (name: string) => page.getByRole('button', { name, exact: true }).click();

  describe('of the demo', function () {
    this.timeout(300_000);
    const demo = withDemo();
    const processes = () => page.getByRole('list', { name: 'Processes' }).getByRole('listitem');
    const row = (name: string) => processes().filter({ hasText: name });
    const chips = (scope: Locator, style: string) => scope.locator(`.chip.${style}`);
    const events = () => page.getByRole('list', { name: 'Events' });
    const chart = (name: string) => page.getByRole('img', { name });
    const [group, member] = [() => chart('Streams group').first(), () => chart('Member of')];
    const handover = () => page.locator('.handover');
    const follow = (task: string) =>
      page.getByRole('navigation', { name: 'Task to follow' }).getByText(task).click();
    /** Measures in one step, because a live update can replace an element between two. */
    const boxesOf = (selector: string) =>
      page.evaluate<Record<'x' | 'y' | 'width' | 'height', number>[]>(
        `[...document.querySelectorAll('${selector}')].map((one) => one.getBoundingClientRect().toJSON())`,
      );

    async function expectInside(selector: string, right: number, bottom = Infinity): Promise<void> {
      const boxes = await boxesOf(selector);
      expect(boxes).to.have.length.above(0);
      const outside = boxes.filter(
        ({ x, y, width, height }) =>
          width === 0 || x < 0 || x + width > right || y + height > bottom,
      );
      expect(outside).to.deep.equal([]);
    }

    async function get<T>(path: string): Promise<T> {
      return (await (await fetch(new URL(`/api/${path}`, demo.sandboxUrl()))).json()) as T;
    }

    /** Gives each task of the sandbox a standby, and waits until all have caught up. */
    async function addStandbys(): Promise<void> {
      const setting = ['sandbox', '--set', 'streams.num.standby.replicas=1', demo.bootstrap()];
      expect(await new FakeIo().run('groups', 'config', ...setting)).to.equal(0);
      const port = Number(demo.bootstrap().split(':').at(-1));
      const connection = await ClientConnection.open(
        { host: '127.0.0.1', port },
        { clientId: 'test' },
      );
      const haveCaughtUp = async (): Promise<boolean> => {
        const { groups } = await connection.request('StreamsGroupDescribe', {
          groupIds: ['sandbox'],
        });
        return (groups[0]?.members ?? []).every(
          ({ taskOffsets, taskEndOffsets }) =>
            taskOffsets.length > 0 && isDeepStrictEqual(taskOffsets, taskEndOffsets),
        );
      };
      await waitFor('the standbys', haveCaughtUp, { timeoutMs: 90_000 }).finally(() =>
        connection.close(),
      );
    }

    /** Checks the open timeline of a group that stopped one process, and drained and stopped another. */
    async function expectBothStops(groupId: string): Promise<void> {
      await page
        .getByRole('button', { name: /^0_0: Active on/ })
        .first()
        .waitFor();
      await expectCount(events().getByRole('listitem').filter({ hasText: 'left the group' }), 2);
      await expectCount(page.getByRole('button', { name: /: Paused for / }), 5);
      const { rows, marks } = await get<Timeline>(`timeline?group=${groupId}`);
      const steps = marks.filter(({ kind }) => kind === 'removal' || kind === 'drain');
      expect(steps.map(({ kind }) => kind)).to.deep.equal(['removal', 'drain', 'removal']);
      const pauses = rows.flatMap(({ parts }) => parts).filter(({ kind }) => kind === 'pause');
      const [plainMs = [], drainedMs = []] = [false, true].map((isDrained) =>
        pauses
          .filter(({ startMs }) => startMs >= (steps[1]?.atMs ?? 0) === isDrained)
          .map(({ startMs, endMs }) => endMs - startMs),
      );
      expect([plainMs.length, drainedMs.length]).to.deep.equal([2, 3]);
      expect(Math.min(...plainMs)).to.be.above(5_000);
      expect(Math.max(...drainedMs)).to.be.below(1_000);
      await expectAccessible(page, `${groupId}-timeline`);
    }

    it("repeats the plain stop and the drain that the demo's first link shows", async () => {
      page.setDefaultTimeout(90_000);
      await page.goto(demo.sandboxUrl());
      await see(page, 'The processes and their restoration (6 s for a task) are simulated.');
      await expectCount(chips(processes(), 'active'), 6);
      await expectCount(chips(processes(), 'paused'), 0);
      await expectAccessible(page, 'sandbox-start');

      await press('Stop sandbox-3');
      await see(page, 'each task pauses until its state has been restored');
      // The tasks have new owners, which are still restoring them.
      await expectCount(chips(processes(), 'active.paused'), 2);
      await see(handover(), 'has the task. It is still restoring the state.');
      await expectAccessible(page, 'sandbox-restoring');
      await page.getByText('Paused:').waitFor({ state: 'detached' });

      await press('Drain sandbox-2');
      await see(row('sandbox-2'), 'Safe to stop');
      await press('Stop sandbox-2');
      await see(page, 'It had no active task, so its stop pauses nothing.');
      await link(page, 'Timeline').click();
      await expectBothStops('sandbox');

      await waitFor(
        'the scripted stops',
        async () => demo.io().output.includes('shows both stops'),
        {
          timeoutMs: 90_000,
        },
      );
      await page.goto(/http:\S+/.exec(demo.io().output)?.[0] ?? '');
      await page.getByRole('heading', { name: 'inventory' }).waitFor();
      await expectBothStops('inventory');
    });

    it('keeps the steps of a crash when a planned move follows, and links to the full chart', async () => {
      const crash = ['released', 'opening', 'running'];
      const states = [...crash, 'staged', 'granted', 'revoking', ...crash];
      await page.route(/api\/sandbox$/, async (route) => {
        const json = (await (await route.fetch()).json()) as SandboxResponse;
        const steps = states.map((state, index) => ({
          ...json.charts.handover.arrows.find(
            ({ from, to }) => from === states.at(index - 1) && to === state,
          ),
          atMs: index * 1_000,
        }));
        const tasks = json.tasks.map((task) => ({ ...task, steps }));
        await route.fulfill({ json: { ...json, tasks } });
      });
      await page.goto(demo.sandboxUrl());
      await see(handover().locator('.mark.from_running.to_staged'), /^D$/);
      expect(await handover().locator('li .number').allTextContents()).to.deep.equal([
        ...'ABCDEFGHI',
      ]);
      await see(handover().locator('.mark.from_running.to_released'), /^A$/);
      await see(handover().locator('.mark.from_opening.to_running'), /^C, I$/);
      await page.unrouteAll({ behavior: 'wait' });
      await link(handover(), 'Full chart').click();
      await see(page.locator('.machine .edge'), 'a hold applies');
    });

    it('kills, starts, freezes, resumes, drains and stops processes, and explains what follows', async () => {
      // The steps wait for real timeouts and warm-ups.
      page.setDefaultTimeout(90_000);
      await addStandbys();
      await page.goto(new URL('.', demo.sandboxUrl()).href);
      await link(page, 'Open the sandbox').click();
      await chips(processes(), 'active').nth(5).waitFor();
      await expectCount(chips(processes(), 'paused'), 0);
      await see(group().locator('.node.current'), 'Stable');

      const tasks = await chips(row('sandbox-2'), 'active').allTextContents();
      await press('Kill sandbox-2');
      await see(page, `Paused: ${tasks.join(', ')}`);
      await see(page, 'You killed sandbox-2');
      await see(page, 'The coordinator gives it 3 s to reconnect');
      await see(row('sandbox-2'), 'Not in the group');
      await see(events(), /→ Stable/);
      // The first event is measured from the action, so it shows how long the crash went unnoticed.
      await see(events().getByRole('button').first(), /· \+[\d.]+ s ·/);
      await page.getByText('Paused:').waitFor({ state: 'detached' });
      for (const name of ['sandbox-1', 'sandbox-3'])
        for (const role of ['active', 'standby']) await expectCount(chips(row(name), role), 3);
      await see(group().locator('.mark.from_Stable.to_Assigning'), /^1$/);
      await see(group().locator('.mark.from_Assigning.to_Reconciling'), /^2$/);
      await group().locator('.mark.to_Stable').waitFor();
      await see(member().locator('.mark.to_removed'), /^1$/);
      // Unless a task is selected, the chart follows one that the action has moved.
      await see(handover(), `Handover of task ${tasks[0]}`);
      await follow(tasks[1] ?? '');
      await see(handover(), `Handover of task ${tasks[1]}`);
      await see(handover().locator('.mark.from_opening.to_running'), /^C$/);
      await see(handover().locator('.mark.from_running.to_released'), /^A$/);
      await see(handover().getByRole('listitem').first(), /^A$/);
      const opacityOf = (arrow: string) =>
        page.evaluate<string>(
          `getComputedStyle(document.querySelector('.handover ${arrow}')).opacity`,
        );
      expect([
        await opacityOf('.edge.recent'),
        await opacityOf('.edge:not(.recent)'),
      ]).to.deep.equal(['1', '0.3']);
      await see(handover(), /sandbox-[13]-t1 has the task/);
      expect(await page.evaluate('scrollY')).to.equal(0);
      await expectInside('.outline-chart, .events, .processes', 1360, 860);
      await expectInside('.outline-chart', (await boxesOf('.events'))[0]?.x ?? 0);
      await see(events(), /received (\d tasks?, )?\d standbys?/);

      await events()
        .getByRole('button', { name: /^1 sandbox-2-t1.*→ Removed/ })
        .click();
      await see(member().locator('.node.current'), 'Removed');
      await see(page.getByLabel('Selected moment'), 'sandbox-2-t1');
      await see(page.getByRole('list', { name: 'Transitions' }), 'RECORD_APPLIED');
      await see(page.getByRole('list', { name: 'Transitions' }), 'DISCONNECTED');
      expect((await member().locator('title').allTextContents()).join()).to.contain(
        'crashed, or fell silent, or was replaced',
      );
      await expectAccessibleAtBothWidths(page, 'sandbox');

      await page.setViewportSize({ width: 390, height: 800 });
      await press('Start a process');
      await see(events(), 'sandbox-4-t1 joined the group');
      await row('sandbox-2').waitFor({ state: 'detached' });
      await see(processes(), /Revoking \d active task/);
      await expectInside('.outline-chart > g, .chip', 390);
      const states = await boxesOf('.node');
      expect(Math.min(...states.map(({ height }) => height))).to.be.above(30);

      await press('Freeze sandbox-1');
      await chips(row('sandbox-1'), 'paused').first().waitFor();
      await see(row('sandbox-1'), /Removed within [3-6] s/);
      await see(row('sandbox-1'), /Removed within [0-2] s/);
      await see(row('sandbox-1'), 'Not in the group');
      await see(events(), /sandbox-1-t1 .*session/);
      await press('Resume sandbox-1');
      await see(events(), 'sandbox-1-t1 joined the group');

      await chips(row('sandbox-3'), 'active').first().click();
      await press('Drain sandbox-3');
      await see(row('sandbox-3'), 'Safe to stop');
      for (const arrow of ['granted.to_revoking', 'revoking.to_released', 'opening.to_running'])
        await handover().locator(`.mark.from_${arrow}`).waitFor();
      await see(handover(), /sandbox-[14]-t1 has the task/);
      await press('Stop sandbox-3');
      await see(events(), 'sandbox-3-t1 left the group');

      for (const number of [5, 6, 7, 8]) {
        await press('Start a process');
        await row(`sandbox-${number}`).waitFor();
      }
      await press('Start a process');
      await see(page.getByRole('alert'), 'The sandbox is limited to 6 processes');
    });
  });

  describe('of a demo that starts slowly', () => {
    // The lag sampler looks for new groups every second, so it is due before the tasks move.
    const demo = withDemo((text) => {
      if (text.includes('alpha joined:'))
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
    });

    it('starts with the stalled task that the demo announces', async () => {
      await page.goto(new URL('.', demo.sandboxUrl()).href);
      // The wait must end within the minute for which a move excuses a stall.
      page.setDefaultTimeout(30_000);
      await see(rows(page, 'Groups').filter({ hasText: 'Stalled' }), /^0_3 on /);
      await see(page.locator('.stats'), /Need attention\s*1/);
      await link(page, 'orders').click();
      await see(page.getByLabel('Diagnosis'), 'Stalled: 0_3');
      await see(page, 'Protocol state: Stable');
    });
  });

  describe('with scripted responses', () => {
    const server = withServer();
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    const events = () => page.getByRole('list', { name: 'Events' }).getByRole('button');
    const selected = () => events().and(page.locator('[aria-current=true]'));
    let posted: string[];

    /** Opens a sandbox of six processes that refuses to drain the last one. Its events are real. */
    async function open(width: number): Promise<ScriptedGroup> {
      const names = [1, 2, 3, 4, 5, 6].map((number) => `sandbox-${number}`);
      const group = await server.group('sandbox').grow(...names.slice(0, 3));
      const statuses = new Map<string, ProcessStatus>();
      const after = { stop: 'stopped', kill: 'killed', freeze: 'frozen' } as const;
      const chart = {
        title: 'Chart',
        states: ['a', 'b'].map((name) => ({ name, label: name })),
        arrows: [{ from: 'a', to: 'b', cause: 'a cause' }],
      };
      const task = { task: '0_0', isPaused: false, isRestoring: false, text: '', steps: [] };
      posted = [];
      await page.route(/api\/sandbox$/, (route) => {
        const json: SandboxResponse = {
          processes: names.map((name) => ({
            name,
            processId: name,
            status: statuses.get(name) ?? 'running',
            member: { state: 'stable', tasks: [], removalInMs: null },
          })),
          tasks: [{ ...task, state: 'running' }],
          lastAction: null,
          charts: { handover: chart, group: chart, member: chart },
        };
        return route.fulfill({ json });
      });
      await page.route(/api\/sandbox\/\w+$/, (route) => {
        const action = route.request().url().split('/').at(-1) as
          | keyof typeof after
          | 'drain'
          | 'start';
        const { process } = route.request().postDataJSON() as { process: string };
        posted.push(action === 'start' ? action : `${action} ${process}`);
        if (action === 'start') return route.fulfill({ json: {} });
        if (action !== 'drain') statuses.set(process, after[action]);
        else if (process === names.at(-1))
          return route.fulfill({ status: 409, json: { error: 'The drain is refused' } });
        return route.fulfill({ json: {} });
      });
      await page.setViewportSize({ width, height: 800 });
      await page.goto(server.url('/#/sandbox'));
      return group;
    }

    const until = (what: string, script: string) =>
      waitFor(what, async () => (await page.evaluate(script)) || undefined);

    it('acts once on a double click', async () => {
      await open(900);
      await button('Stop sandbox-1').dblclick();
      await button('Freeze sandbox-2').dblclick();
      await button('Start a process').dblclick();
      await press('Kill sandbox-3');
      await see(page, /^killed$/);
      expect(posted).to.deep.equal([
        'stop sandbox-1',
        'freeze sandbox-2',
        'start',
        'kill sandbox-3',
      ]);
    });

    it('keeps the focus in the row of a process, and shows a refusal in the window', async () => {
      await open(390);
      for (const [index, action] of ['Stop', 'Kill', 'Drain'].entries()) {
        await button(`${action} sandbox-${index + 1}`).press('Enter');
        const row = `.processes > li:nth-child(${index + 1})`;
        await until(`the focus after ${action}`, `document.activeElement.matches('${row}')`);
      }
      await page.evaluate(`document.querySelector('.processes').scrollIntoView({ block: 'end' })`);
      await button('Drain sandbox-6').press('Enter');
      await until(
        'the refusal in the window',
        `(({ top, bottom } = {}) => top >= 0 && bottom <= innerHeight + 1)(
          document.querySelector('[role=alert]')?.getBoundingClientRect())`,
      );
      await expectCount(button('Drain sandbox-6').and(page.locator(':focus')), 1);
      await expectAccessible(page, 'sandbox-refusal-390', ['light']);
    });

    it('keeps the selected event in view, steps by key, and marks a filter', async () => {
      await open(1280);
      await events().last().click();
      await page.getByRole('list', { name: 'Transitions' }).waitFor();
      await until(
        'the selected event in its list',
        `(() => {
          const [list, row] = ['.events', '.events [aria-current=true]'].map((selector) =>
            document.querySelector(selector).getBoundingClientRect());
          return row.top >= list.top - 1 && row.bottom <= list.bottom + 1;
        })()`,
      );
      await page.keyboard.press('Escape');
      await expectCount(selected(), 0);
      for (const [key, number] of [
        ['j', 1],
        ['j', 2],
        ['k', 1],
      ] as const) {
        await page.keyboard.press(key);
        await see(selected(), new RegExp(`^${number}$`));
      }
      await see(page.getByRole('region', { name: 'Waits' }), /^Waiting for /);
      await expectInView(page, '.waits');

      const count = await events().count();
      await link(page.getByLabel('Selected moment'), 'sandbox-1').click();
      await see(page.getByRole('status'), 'Only the events of sandbox-1');
      await expectAccessible(page, 'sandbox-filter-1280', ['light']);
      await press('Show all');
      await expectCount(events(), count);

      for (const [event, text] of [
        ['abc', 'Invalid event "abc"'],
        ['999999', 'does not have this event'],
      ] as const) {
        await page.goto(server.url(`/#/sandbox?event=${event}`));
        await see(page.getByRole('alert'), text);
        await link(page, 'Show the live view').click();
        await expectCount(page.getByRole('alert'), 0);
        await expectCount(events(), count);
      }
    });

    it('invites to start a process when its group is gone, and keeps its link', async () => {
      const group = await open(1280);
      for (const member of group.members) await member.leave();
      await server.connection().request('DeleteGroups', { groupsNames: ['sandbox'] });
      await see(page, 'Start a process to create it again');
      await expectCount(page.getByRole('alert').or(link(page, 'Timeline')), 0);
      await expectAccessible(page, 'sandbox-empty', ['light']);
      await page.keyboard.press('g');
      await see(page, 'No groups yet');
      await link(page, 'Open the sandbox').click();
      await server.group('sandbox').grow('sandbox-4');
      await see(events(), 'sandbox-4 joined');
    });
  });

  describe('of a server', () => {
    const server = withServer();

    it('has no link, buttons or routes, even if a group has its name', async () => {
      await server.group('sandbox').grow('sandbox-1');
      const probe = page.waitForResponse(/api\/sandbox$/);
      await page.goto(server.url());
      expect((await probe).status()).to.equal(404);
      await link(page, 'sandbox').click();
      await see(rows(page, 'Members'), 'sandbox-1');
      expect(await link(page, 'Open the sandbox').count()).to.equal(0);
      await page.goto(server.url('/#/sandbox'));
      await see(page, 'The sandbox exists only in the demo');
      expect(await page.locator('main button').count()).to.equal(0);
      const index = await fetch(server.url('/../openapi.json'));
      expect(await index.text()).to.not.contain('sandbox');
    });
  });
});
