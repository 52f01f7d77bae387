import { expect } from 'chai';
import { startCoordinator } from '../../src/app/coordinator.ts';
import { runCommand } from '../../src/cli/run-command.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeIo } from './fake-io.ts';
import { waitFor } from './wait-for.ts';

/** Gives each test of the enclosing suite a `headgate demo --keep` that runs in real time. */
export function withDemo(onOutput?: (text: string) => void): {
  readonly sandboxUrl: () => string;
  readonly io: () => FakeIo;
  /** The option that connects a command to the demo. */
  readonly bootstrap: () => string;
} {
  let io: FakeIo;
  let running: Promise<number>;
  let url: string;

  beforeEach(async () => {
    io = new FakeIo();
    const out = (text: string): void => {
      io.out(text);
      onOutput?.(text);
    };
    running = runCommand(['demo', '--keep'], {
      ...io,
      out,
      after: systemClock.after,
      startCoordinator,
    });
    url = await waitFor('the sandbox', async () => /http:\S+#\/sandbox$/m.exec(io.output)?.[0], {
      timeoutMs: 60_000,
      details: () => io.errors,
    });
  });

  afterEach(async () => {
    io.requestStop();
    expect([await running, io.errors]).to.deep.equal([0, '']);
  });

  const bootstrap = (): string => /--bootstrap \S+/.exec(io.output)?.[0].replace(' ', '=') ?? '';
  return { sandboxUrl: () => url, io: () => io, bootstrap };
}
