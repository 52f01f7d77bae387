import { expect } from 'chai';
import { ManualClock } from '../support/manual-clock.ts';
import { type Load, schedule } from './schedule.ts';

function job(name: string, elapsedSeconds: number, cores: number, hasShortTimers = true): Load {
  const cpuSeconds = cores * elapsedSeconds;
  return { name, elapsedSeconds, cpuSeconds, hasShortTimers, hasLowPriority: false };
}

function lowPriority(elapsedSeconds: number): Load {
  return { ...job(`low ${elapsedSeconds}`, elapsedSeconds, 1, false), hasLowPriority: true };
}

/** Returns when and on which worker each job started. An unmeasured job takes a second. */
async function startsOf(...jobs: Load[]): Promise<string[]> {
  const clock = new ManualClock(0);
  const starts: string[] = [];
  const ended = schedule(jobs, ({ name, elapsedSeconds }, worker) => {
    starts.push(`${name} at ${clock.nowMs() / 1000} on ${worker}`);
    return new Promise((resolve) => clock.after(Math.max(1, elapsedSeconds) * 1000, resolve));
  });
  for (let second = 0; second < 100; second++) await clock.advance(1000);
  await ended;
  return starts;
}

describe('the schedule of a CI run', () => {
  it('runs jobs with short timers together only within 1.4 cores', async () => {
    expect(await startsOf(job('a', 30, 0.9), job('b', 20, 0.6), job('c', 10, 0.4))).to.deep.equal([
      'a at 0 on 0',
      'c at 0 on 1',
      'b at 30 on 0',
    ]);
  });

  it('runs no model beside a job with short timers, however little that needs', async () => {
    const models = [20, 10, 5].map((seconds) => job(`model ${seconds}`, seconds, 1.1, false));
    expect(await startsOf(job('idle', 30, 0.01), ...models, job('short', 2, 0.9))).to.deep.equal([
      'idle at 0 on 0',
      'short at 0 on 1',
      'model 20 at 30 on 0',
      'model 10 at 30 on 1',
      'model 5 at 40 on 1',
    ]);
  });

  it('runs one job with low priority beside those with short timers, which never wait for it', async () => {
    const jobs = [job('browser', 40, 1, false), job('a', 20, 1.3), job('b', 10, 1.3)];
    expect(await startsOf(...jobs, lowPriority(25), lowPriority(6))).to.deep.equal([
      'a at 0 on 0',
      'low 25 at 0 on 1',
      'b at 20 on 0',
      'low 6 at 25 on 1',
      'browser at 30 on 0',
    ]);
  });

  it('leaves a core to a job with low priority beside the jobs without short timers', async () => {
    const others = [job('a', 20, 1, false), job('b', 15, 1, false)];
    expect(await startsOf(...others, lowPriority(30))).to.deep.equal([
      'low 30 at 0 on 0',
      'a at 0 on 1',
      'b at 20 on 1',
    ]);
  });

  it('runs two jobs with low priority at once when the others have ended', async () => {
    expect(await startsOf(job('a', 5, 0.1), ...[30, 20, 10].map(lowPriority))).to.deep.equal([
      'a at 0 on 0',
      'low 30 at 0 on 1',
      'low 20 at 5 on 0',
      'low 10 at 25 on 0',
    ]);
  });

  for (const alone of [job('busy', 5, 1.9), job('new', 0, 0)]) {
    it(`runs the job "${alone.name}" alone`, async () => {
      const other = job('other', 10, 0.1, alone.hasShortTimers);
      expect(await startsOf(other, alone)).to.deep.equal([
        'other at 0 on 0',
        `${alone.name} at 10 on 0`,
      ]);
    });
  }

  it('gives each running job its own range of ports', async () => {
    const jobs = [9, 8, 7, 6, 5].map((seconds) => job(`${seconds}`, seconds, 0.1));
    expect((await startsOf(...jobs)).slice(3)).to.deep.equal(['6 at 0 on 3', '5 at 6 on 3']);
  });
});
