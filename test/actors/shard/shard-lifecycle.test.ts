import { expect } from 'chai';
import { ShardLifecycle, type ShardOperations } from '../../../actors/shard/shard-lifecycle.ts';
import {
  type LoadSignal,
  type ShardEvent,
  shardMachine,
} from '../../../machines/charts/shard-machine.ts';
import { transitionsOf } from '../../../machines/charts/transitions.ts';
import { Harness, joinHeartbeat } from '../../support/actors/harness.ts';
import { harnessOnFaultyLog } from '../../support/actors/harness-on-faulty-log.ts';
import { assignDirectly } from '../../support/assignors/assignment.ts';
import { idleHeartbeat } from '../../support/machines/idle-heartbeat.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';
import { MemoryLog } from '../../support/store/memory-log.ts';

type Step = ShardEvent['type'] | 'succeed' | 'fail' | 'wait';
type Options = { readonly isShared?: boolean; readonly overrides?: Partial<ShardOperations> };

/** Runs a lifecycle whose loads end when the test says so. */
function startLifecycle({ isShared = false, overrides }: Options = {}) {
  const clock = new ManualClock(0);
  const log = new RecordingLogger();
  /** The operations that were called, each with the state that it saw. */
  const calls: string[] = [];
  const loads: { signal: LoadSignal; succeed(): void; fail(): void }[] = [];
  const record = (name: string) => () => void calls.push(`${name} in ${lifecycle.state}`);
  const lease = isShared ? { isHeld: () => true } : undefined;
  const lifecycle: ShardLifecycle = new ShardLifecycle(
    0,
    { clock, log, lease },
    {
      load: (signal) =>
        new Promise((resolve, reject) => {
          const succeed = () => resolve({ durationMs: 0, orphanedMarks: new Map() });
          loads.push({ signal, succeed, fail: () => reject(new Error('Injected read failure')) });
        }),
      startServing: record('startServing'),
      clearTimers: record('clearTimers'),
      rejectRequests: record('rejectRequests'),
      dropGroups: record('dropGroups'),
      ...overrides,
    },
  );
  async function play(...steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      if (step === 'wait') await clock.advance(1_000);
      else if (step === 'succeed' || step === 'fail') loads.at(-1)?.[step]();
      else lifecycle.send({ type: step });
      await clock.settle();
    }
  }
  return { lifecycle, clock, log, calls, loads, play };
}

function throwInjected(): never {
  throw new Error('Injected failure');
}

describe('ShardLifecycle', () => {
  it('takes exactly the transitions that are drawn', async () => {
    const runs: readonly (readonly Step[])[] = [
      ['CLOSE', 'LOAD'],
      ['LOAD', 'CLOSE', 'succeed'],
      ['LOAD', 'succeed', 'CLOSE'],
      ['LOAD', 'fail', 'CLOSE', 'wait'],
      ['LOAD', 'fail', 'wait', 'succeed', 'UNLOAD'],
      ['UNLOAD', 'LOAD', 'UNLOAD', 'CLOSE'],
      ['LOAD', 'fail', 'UNLOAD'],
    ];
    const taken = new Set<string>();
    for (const steps of runs) {
      const { lifecycle, play } = startLifecycle();
      await play(...steps);
      for (const { from, cause, to } of lifecycle.history) taken.add(`${from} ${cause} ${to}`);
    }
    const drawn = transitionsOf(shardMachine)
      .filter(({ cause }) => cause !== null)
      .map(({ from, event, to }) => `${from} ${event} ${to}`);
    expect(taken).to.deep.equal(new Set(drawn));
  });

  it('unloads a shared shard after the back-off, which keeps growing', async () => {
    const { lifecycle, loads, play } = startLifecycle({ isShared: true });
    await play('LOAD', 'fail', 'wait', 'LOAD', 'fail', 'wait', 'wait');
    expect(lifecycle.history.map(({ atMs, cause, to }) => [atMs, cause, to])).to.deep.equal([
      [0, 'LOAD', 'loading'],
      [0, 'LOAD_FAILED', 'failed'],
      [1_000, 'UNLOAD', 'unloaded'],
      [1_000, 'LOAD', 'loading'],
      [1_000, 'LOAD_FAILED', 'failed'],
      [3_000, 'UNLOAD', 'unloaded'],
    ]);
    expect(loads).to.have.length(2);
  });

  it('restarts the back-off after a successful load', async () => {
    const { lifecycle, play } = startLifecycle();
    await play('LOAD', 'fail', 'wait', 'succeed', 'UNLOAD', 'LOAD', 'fail', 'wait');
    expect(lifecycle.state).to.equal('loading');
  });

  it('keeps the latest 20 transitions', async () => {
    const { lifecycle } = startLifecycle();
    for (let round = 0; round < 15; round++)
      for (const type of ['LOAD', 'UNLOAD'] as const) lifecycle.send({ type });
    lifecycle.send({ type: 'CLOSE' });
    expect([lifecycle.history.length, lifecycle.history.at(-1)?.to]).to.deep.equal([20, 'closed']);
  });

  it('runs the actions of a transition in its target state', async () => {
    const { calls, play } = startLifecycle();
    await play('LOAD', 'succeed', 'UNLOAD');
    expect(calls).to.deep.equal([
      'startServing in active',
      'clearTimers in unloaded',
      'rejectRequests in unloaded',
      'dropGroups in unloaded',
    ]);
  });

  for (const outcome of ['succeed', 'fail'] as const) {
    it(`aborts a load on UNLOAD, and ignores it if it goes on to ${outcome}`, async () => {
      const { lifecycle, loads, log, play } = startLifecycle();
      await play('LOAD');
      const ended = lifecycle.loadEnded();
      await play('UNLOAD', 'LOAD');
      await ended;
      expect(() => loads[0]?.signal.throwIfAborted()).to.throw('aborted');
      loads[0]?.[outcome]();
      await play('wait');
      expect([lifecycle.state, log.lines]).to.deep.equal(['loading', []]);
      await play('succeed');
      expect(lifecycle.state).to.equal('active');
    });
  }

  it('handles an event from an action after the remaining actions', async () => {
    const overrides = { clearTimers: () => started.lifecycle.send({ type: 'CLOSE' }) };
    const started = startLifecycle({ overrides });
    await started.play('LOAD', 'succeed', 'UNLOAD');
    expect([started.calls.at(-1), started.lifecycle.state]).to.deep.equal([
      'dropGroups in unloaded',
      'closed',
    ]);
  });

  for (const action of ['startServing', 'clearTimers', 'rejectRequests', 'dropGroups'] as const) {
    it(`logs an error in ${action}, runs the other actions and keeps running`, async () => {
      const { lifecycle, log, calls, play } = startLifecycle({
        overrides: { [action]: throwInjected },
      });
      await play('LOAD', 'succeed', 'UNLOAD');
      expect([log.texts('error'), calls.length]).to.deep.equal([['Shard action failed'], 3]);
      await play('LOAD', 'succeed');
      expect(lifecycle.state).to.equal('active');
    });
  }

  it('retries a load that throws before it returns a promise', async () => {
    const { lifecycle, log, play } = startLifecycle({ overrides: { load: throwInjected } });
    await play('LOAD', 'wait');
    expect(lifecycle.history.map(({ to }) => to).join()).to.equal('loading,failed,loading,failed');
    expect(log.texts('error')).to.deep.equal(['Failed to load shard; retrying']);
  });

  it('logs an error that stops the actor, and closes the shard', async () => {
    const { lifecycle, clock, log, calls, play } = startLifecycle();
    await play('LOAD');
    const ended = lifecycle.loadEnded();
    clock.after = throwInjected;
    await play('fail');
    await ended;
    await lifecycle.loadEnded();
    expect([lifecycle.state, calls.at(-1)]).to.deep.equal(['closed', 'dropGroups in closed']);
    expect(log.texts('error')).to.include('Shard lifecycle stopped; restart this instance');
  });
});

describe('ShardActor with an interrupted lifecycle', () => {
  /** Returns a new shard whose log holds a group with one member. */
  async function restart() {
    const { harness: original, memory } = await harnessOnFaultyLog({ shardCount: 1 });
    await original.heartbeat(joinHeartbeat('g', 'A'));
    const recordLog = new MemoryLog(memory.batches);
    const harness = new Harness({ recordLog, compute: assignDirectly, shardCount: 1 });
    harness.topics.set('in', 4);
    const [shard] = harness.shards.all;
    if (shard === undefined) throw new Error('There is no shard');
    return { harness, shard, recordLog, memory };
  }

  it('keeps no groups or timers, whichever microtask of a load the unload follows', async () => {
    const statesAtUnload = new Set<string>();
    for (let microtasks = 0; !statesAtUnload.has('active'); microtasks++) {
      const { harness, shard } = await restart();
      void shard.load();
      for (let count = 0; count < microtasks; count++) await undefined;
      statesAtUnload.add(shard.state);
      shard.unload();
      await harness.clock.settle();
      expect([shard.state, shard.groupCount, shard.timers.remainingMs('sweep')]).to.deep.equal([
        'unloaded',
        0,
        undefined,
      ]);
    }
    expect([...statesAtUnload]).to.deep.equal(['loading', 'active']);
  });

  it('stops replaying the log when it is unloaded', async () => {
    const { harness, shard, recordLog, memory } = await restart();
    let replayed = 0;
    recordLog.load = async (shardId, onRecord) => {
      await undefined;
      await memory.load(shardId, (record) => {
        onRecord(record);
        replayed++;
        shard.unload();
      });
    };
    await shard.load();
    await harness.clock.settle();
    expect([replayed, harness.log.lines]).to.deep.equal([1, []]);
  });

  it('notifies the watchers of an unload that fails partway, and loads again', async () => {
    const { harness, shard } = await restart();
    await shard.load();
    const unloaded: unknown[] = [];
    harness.shards.watch({ shardUnloaded: (...args) => unloaded.push(args) });
    harness.assignor.forget = throwInjected;
    shard.unload();
    expect(unloaded).to.deep.equal([[0, ['g']]]);
    expect(harness.log.texts('error')).to.deep.equal(['Shard action failed']);
    await shard.load();
    expect((await harness.heartbeat(idleHeartbeat('g', 'A', 2))).error).to.equal('NONE');
  });
});
