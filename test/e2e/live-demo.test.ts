import { connect } from 'node:net';
import { expect } from 'chai';
import type { OverviewResponse, RebalancesResponse } from '../../src/admin/api/types.ts';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { runCommand } from '../../src/cli/run-command.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeIo } from '../support/fake-io.ts';
import { waitFor } from '../support/wait-for.ts';

describe('headgate demo --keep', function () {
  this.timeout(120_000);
  it('describes, scales, warms up, drains and crashes a stateful group at the printed address', async () => {
    const io = new FakeIo();
    const running = runCommand(['demo', '--keep'], { ...io, startCoordinator });
    try {
      const origin = await waitFor(
        'the address',
        async () => /(http:\S+)\/console\/\n/.exec(io.output)?.[1],
      );
      const get = async <T>(name: string) =>
        (await (await fetch(`${origin}/api/${name}?group=payments`)).json()) as T;
      const tickUntil = (pattern: RegExp) =>
        waitFor(String(pattern), async () => {
          const { headline } = await get<OverviewResponse>('group');
          if (pattern.test(headline)) return true;
          // The coordinator's delays run on the real clock, so the script must not get ahead of them.
          if (!headline.includes('ends in')) await io.clock.advance(500);
          return undefined;
        });
      const shell = new FakeIo();
      const isStalled = async () => {
        await shell.run('groups', 'lag', 'orders', `--admin=${origin}`);
        return /^orders is not keeping up: 0_3 is stalled\.\n.*\nMeasured \d+ s ago.*\n\nDiagnosis \(\w+\): 0_3 on /.test(
          shell.output,
        );
      };
      // The demo first replays its lag history, which takes seconds of CPU.
      await waitFor('the stalled task', isStalled, { timeoutMs: 45_000 });
      expect(shell.output)
        .to.match(/█.*\n.*└─{30}/)
        .and.match(/^0_3 +(beta|gamma) +stalled for /m);
      await tickUntil(/^Stable: 4 members run 24 tasks/);
      for (const [group, processor] of [
        ['orders', 'bots'],
        ['payments', 'validate'],
      ]) {
        const topology = await fetch(`${origin}/api/topology?group=${group}`);
        expect(await topology.text()).to.include(processor);
      }
      expect(io.output).to.include(`${origin}/console/#/groups/payments/machines\n`);
      await tickUntil(/warming up on payments-3.* records behind/);
      await tickUntil(/^Stable: 6 members run 24 tasks/);
      const { rebalances } = await get<RebalancesResponse>('rebalances');
      expect(rebalances.at(-1)?.movedTasks).to.be.at.least(4);
      await tickUntil(/payments-1 is draining/);
      await tickUntil(/payments-1 is safe to stop/);
      await tickUntil(/payments-2-t\d and payments-2-t\d have sent no heartbeat/);
    } finally {
      io.requestStop();
      expect(await running).to.equal(0);
    }
  });

  it('continues after it was suspended for hours', async () => {
    const io = new FakeIo();
    const { monotonicMs } = systemClock;
    let skippedMs = 0;
    systemClock.monotonicMs = () => monotonicMs() + skippedMs;
    const running = runCommand(['demo', '--keep'], { ...io, startCoordinator });
    try {
      const port = await waitFor(
        'the port',
        async () => /--bootstrap \S+:(\d+)/.exec(io.output)?.[1],
      );
      // An incomplete frame shows when the server has checked the timeouts of its connections.
      const probe = connect(Number(port), '127.0.0.1').on('error', () => {});
      probe.resume().write(Buffer.from([0, 0, 0, 20, 0]));
      const isChecked = async () => {
        skippedMs += 600_000;
        return probe.closed;
      };
      await waitFor('the check of the connections', isChecked, { timeoutMs: 45_000 });
      const before = io.output;
      const hasContinued = async () => {
        await io.clock.advance(500);
        return io.output !== before;
      };
      await waitFor('the next step', hasContinued, { timeoutMs: 45_000, details: () => io.errors });
    } finally {
      io.requestStop();
      await running;
      systemClock.monotonicMs = monotonicMs;
    }
    expect(await running).to.equal(0);
  });
});
