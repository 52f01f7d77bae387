/** Scenarios in which a stopping process is the last one of a group, so that its drain is refused. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { DirectApplication, SLOW_FEED } from '../../support/direct/direct-application.ts';
import { awaitTasks, type DrainingProcess } from './draining-process.ts';
import { type Context, PROMPT_MS, scenario } from './drains.ts';
import { EOS, type Scenario } from './scenarios.ts';

const REFUSAL = 'no other process can take the tasks';
/** The other application's request arrives first in this time. */
const HOLD_MS = 1_500;
const TASKS = 3;

/** Pods that each run the scenario's application and further ones, and drain them on SIGTERM. */
class Pods {
  readonly apps: readonly DirectApplication[];
  readonly #context: Context;

  constructor(context: Context, ...suffixes: readonly string[]) {
    const { app, gateway } = context;
    const options = { ...SLOW_FEED, tasks: TASKS };
    const further = (suffix: string) =>
      new DirectApplication(`${app.id}${suffix}`, app.cluster, gateway, options);
    this.apps = [app, ...suffixes.map(further)];
    this.#context = context;
  }

  async begin(...names: readonly string[]): Promise<DrainingProcess[]> {
    for (const app of this.apps.slice(1)) await app.createTopics();
    for (const app of this.apps) await app.feed(TASKS);
    const pods = await Promise.all(names.map((name) => this.start(name)));
    await this.sharing(...names);
    return pods;
  }

  start(name: string): Promise<DrainingProcess> {
    return this.#context.start(name, { beside: this.apps.slice(1), onSigterm: true });
  }

  async sharing(...names: readonly string[]): Promise<void> {
    for (const app of this.apps) {
      await awaitTasks(app, this.#context.gateway.bootstrap, `a task on ${names}`, (count) =>
        names.every((name) => count(name) > 0),
      );
      await app.progresses();
    }
  }

  async expectPromptStop(pods: readonly DrainingProcess[]): Promise<void> {
    const startMs = Date.now();
    await Promise.all(pods.map((pod) => pod.terminate().then(() => pod.event('closed'))));
    const stopMs = Date.now() - startMs;
    console.log(`      ${pods.length} pods have stopped after ${stopMs} ms.`);
    expect(stopMs).to.be.below(PROMPT_MS);
    for (const app of this.apps) await app.feed(0);
  }
}

export const SEVERAL_APPLICATIONS = scenario(
  {
    id: 'pods',
    title: 'drains a pod with three applications in a rollout, and stops three such pods promptly',
    options: { ...SLOW_FEED, tasks: TASKS },
  },
  async (context) => {
    const pods = new Pods(context, '2', '3');
    const [old = expect.fail(), ...others] = await pods.begin('a', 'b', 'c');
    others.push(await pods.start('d'));
    await old.terminate();
    await old.event('closed');
    expect(old.log.filter((line) => line.includes('It is safe to stop'))).to.have.length(3);
    await pods.sharing('b', 'c', 'd');
    await pods.expectPromptStop(others);
  },
);

const CROSSING = scenario(
  {
    id: 'crossing',
    title: 'stops two pods promptly, each of which is the last process of one application',
    options: { ...EOS, ...SLOW_FEED, tasks: TASKS },
  },
  async (context) => {
    const { meter } = context.gateway;
    const pods = new Pods(context, '2');
    const both = await pods.begin('a', 'b');
    meter.holdAt('StreamsGroupHeartbeat', 'crossing-a', 'crossing2-b');
    await Promise.all([pods.expectPromptStop(both), sleep(HOLD_MS).then(() => meter.release())]);
    for (const { log } of both) expect(log.join('\n')).to.contain(REFUSAL);
    await context.app.start('c');
    await context.app.expectExactOutput();
  },
);

const SINGLE = scenario(
  {
    id: 'single',
    title: 'leaves a single instance its tasks after a refusal, and gives it tasks again later',
    options: SLOW_FEED,
  },
  async ({ app, gateway, start }) => {
    await app.feed(4);
    const a = await start('a', { stays: true });
    await app.progresses();
    expect((await a.terminate()).message).to.contain(REFUSAL);
    await sleep(10_000);
    await app.progresses();
    expect(a.activeTasks).to.have.length(2);
    await app.start('b');
    await awaitTasks(app, gateway.bootstrap, 'both tasks on b', (count) => count('b') === 2);
    await awaitTasks(app, gateway.bootstrap, 'a task on a', (count) => count('a') === 1);
    await a.waitFor('its task', () => a.activeTasks.length === 1);
    await app.progresses();
    await app.expectExactOutput();
  },
);

export const REFUSED_DRAINS: readonly Scenario[] = [CROSSING, SINGLE];
