import { setImmediate as turn } from 'node:timers/promises';
import { expect } from 'chai';
import { parseCase } from '../../../bench/availability/case.ts';
import { nameOf } from '../../../bench/availability/comparison.ts';
import { DIRECT_EXAMPLE, GATEWAY_EXAMPLE } from '../../../bench/availability/example-deployment.ts';
import { checkDisk } from '../../../bench/availability/preflight.ts';
import type { Steps } from '../../../bench/availability/scenarios.ts';

describe("the availability benchmark's Deployments", () => {
  for (const [arm, example, probe] of [
    ['headgate+direct=true+drain=call', DIRECT_EXAMPLE, 'running'],
    ['headgate+direct=true+drain=sigterm', DIRECT_EXAMPLE, 'running'],
    ['headgate+drain=true', GATEWAY_EXAMPLE, 'joined'],
    ['kafka-classic', DIRECT_EXAMPLE, 'running'],
  ] as const) {
    it(`give ${arm} the waits of its example`, () => {
      const { minReadyS, drainTimeoutS } = example;
      expect(parseCase(`deployment:${arm}`)).to.containSubset({
        minReadyS,
        drainTimeoutS,
        example: { probe },
      });
    });
  }

  it('name the waits that differ from the example', () => {
    expect(nameOf(parseCase('large-deployment:headgate+drain=true+ready=6+timeout=20'))).to.equal(
      'Headgate, defaults, in a Deployment, ready=6, timeout=20, with a drain',
    );
  });

  it('reject modifiers that they could not apply', () => {
    expect(() => parseCase('surge:headgate+ready=6')).to.throw('only the deployments');
    expect(() => parseCase('large-deployment:headgate+subtopologies=3')).to.throw('the 40 tasks');
    expect(() => parseCase('deployment:headgate+drain=sigterm')).to.throw('needs direct=true');
    for (const title of ['rolling-restart:headgate', 'deployment:headgate+leave=true'])
      expect(() => parseCase(`${title}+direct=true+drain=sigterm`)).to.throw(
        'only with the deployments, and without leave',
      );
  });

  it('refuse state for which the disk has no room', () => {
    const cases = [parseCase('deployment:headgate+values=9984')];
    expect(() => checkDisk(cases, { records: 1, valueBytes: 0 })).not.to.throw();
    expect(() => checkDisk(cases, { records: 900_000_000, valueBytes: 0 })).to.throw(
      'needs about 324000 GB',
    );
  });

  it('do not wait for a stopping instance, and report a failed stop', async () => {
    const calls: string[] = [];
    const steps: Pick<Steps, 'start' | 'available' | 'stop'> = {
      start: async (name) => void calls.push(`start ${name}`),
      available: () => turn(),
      stop: (name) => {
        calls.push(`stop ${name}`);
        return name === 'b' ? Promise.reject(new Error('Refused')) : new Promise(() => {});
      },
    };
    const acting = Promise.resolve(parseCase('deployment:headgate').plan.act(steps as Steps));
    expect(await acting.catch(String)).to.equal('Error: Refused');
    expect(calls).to.deep.equal(['start a2', 'stop a', 'start b2', 'stop b', 'start c2', 'stop c']);
  });
});
