/** Runs random lives, repeats each failure, and shrinks it to the fewest steps that still fail. */

import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { errorMessage } from '../../machines/lib/error-message.ts';
import { startDirectClient } from '../support/direct/direct-application.ts';
import { fetchWithToken } from '../support/security/admin-token.ts';
import { describeLife } from './lives/describe.ts';
import { generateLife, hasOwnServers, type Life } from './lives/life.ts';
import { LifeRun } from './lives/life-run.ts';
import { type Build, Servers } from './lives/servers.ts';
import { shrinkLife } from './lives/shrink-life.ts';
import { type Finding, judgeLife, signatureOf, type Verdict } from './lives/verdict.ts';
import type { SearchLimits, Tally } from './tally.ts';

/** The applications mostly wait. More lives than these would starve each other on two cores. */
const SHARED_LIVES = 9;
const BATCH_SIZE = 4;
const RUNS_OF_A_FAILURE = 3;
/** JVMs that start all at once starve the brokers, and their first requests time out. */
const START_INTERVAL_MS = 10_000;
const TEXT_LENGTH_MAX = 2_000;
const JVM_OPTIONS = ['-Dorg.slf4j.simpleLogger.showDateTime=true'];

export type LifeSearch = {
  readonly build: Build;
  /** The flags that select this build in a replay. */
  readonly flags: string;
  /** The numbers of the steps to play, by default all. */
  readonly steps?: readonly number[] | undefined;
  /** Stops the servers and the JVMs after an interruption. */
  readonly cleanUps: AsyncDisposableStack;
};

/** A verdict, or the reason why the harness has none. */
type Outcome = Verdict | Error;

export class LifePlayer {
  readonly logDir = mkdtempSync(join(tmpdir(), 'headgate-life-logs-'));
  readonly #search: LifeSearch;
  #sharedServers: Promise<Servers> | undefined;
  #plays = 0;

  constructor(search: LifeSearch) {
    this.#search = search;
  }

  /** Plays lives at the same time. Either all of them have servers of their own, or none. */
  async play(lives: readonly Life[]): Promise<readonly Outcome[]> {
    const { build, cleanUps } = this.#search;
    const isOwn = lives.some(({ seed }) => hasOwnServers(seed));
    const start = async () => cleanUps.use(await Servers.start(build, isOwn));
    if (!isOwn) this.#sharedServers ??= start();
    const servers = await (isOwn ? start() : (this.#sharedServers as Promise<Servers>));
    // No run may ask for a restart of the broker before all are hosted.
    const gateways = await Promise.all(
      lives.map(() => (isOwn ? servers.openGateway() : servers.sharedGateway())),
    );
    const outcomes = await Promise.all(
      gateways.map((gateway, index) => this.#playBoth(lives[index] as Life, servers, gateway)),
    );
    // An interruption has killed these lives, and the process exits once its servers have stopped.
    if (cleanUps.disposed) return new Promise(() => {});
    if (isOwn) await servers[Symbol.asyncDispose]();
    return outcomes;
  }

  async #playBoth(
    life: Life,
    servers: Servers,
    gateway: LifeRun['stage']['gateway'],
  ): Promise<Outcome> {
    const { broker, build, folder } = servers;
    const id = `life${life.seed}n${++this.#plays}`;
    const brokers = broker.cleartextBootstrap;
    const clientConfig = broker.clientConfig('admin', 'cleartext');
    const jvm = { clientConfig, jar: build.jar, jvmOptions: JVM_OPTIONS };
    const client = this.#search.cleanUps.adopt(startDirectClient(brokers, jvm), (each) =>
      each.kill(),
    );
    const site = { cluster: { brokers, folder, client, clientConfig, jvm }, coordinator: gateway };
    const runs = [true, false].map(
      (isClassic) =>
        new LifeRun(`${id}${isClassic ? 'c' : 'h'}`, life, { site, servers, gateway }, isClassic),
    );
    const logs: string[] = [];
    const results = await Promise.allSettled(
      runs.map((run) =>
        servers.host(async () => {
          try {
            return await run.play();
          } finally {
            logs.push(...(await run.instances.destroy()));
            await run.topics.deleteAll().catch(() => undefined);
          }
        }),
      ),
    );
    await client.kill();
    const url = `http://${gateway.admin}/groups/${id}h/journal?limit=1000`;
    const journal = await fetchWithToken(url).then((response) => response.text(), errorMessage);
    const sections = [
      [describeLife(life), ...runs.flatMap(({ timeline }) => timeline)],
      gateway.log.filter((line) => line.includes(id)),
      [...client.log, ...logs],
      [journal],
    ];
    writeFileSync(join(this.logDir, `${id}.log`), sections.flat().join('\n'));
    // The search would otherwise keep the output of every JVM until it ends.
    client.log.length = 0;
    client.lines.length = 0;
    return outcomeOf(results);
  }
}

function outcomeOf(results: readonly PromiseSettledResult<readonly Finding[]>[]): Outcome {
  const [classic = [], headgate = []] = results.map((result) =>
    result.status === 'fulfilled' ? result.value : [],
  );
  const index = results.findIndex(({ status }) => status === 'rejected');
  const rejected = results[index];
  if (rejected?.status !== 'rejected') return judgeLife(classic, headgate);
  const where = index === 0 ? 'Under the classic protocol' : 'On Headgate';
  return new Error(`${where}: ${errorMessage(rejected.reason)}`);
}

export async function searchLives(
  { firstSeed, count, durationMs }: SearchLimits,
  search: LifeSearch,
  tally: Tally,
): Promise<void> {
  const player = new LifePlayer(search);
  const deadlineMs = Date.now() + durationMs;
  /** The first life with each kind of failure. One fault fails many lives, and shrinking takes longer than a life. */
  const toShrink = new Map<string, { readonly life: Life; readonly failure: Finding }>();
  const replayFlags = ({ seed, steps }: Life) =>
    `--lives 1 --seed ${seed} --steps ${steps.map(({ number }) => number).join(',') || 0}${search.flags}`;

  function* livesOf(isOwn: boolean): Generator<Life> {
    for (let seed = firstSeed; seed < firstSeed + count && Date.now() < deadlineMs; seed++) {
      if (hasOwnServers(seed) !== isOwn) continue;
      const life = generateLife(seed);
      const steps = life.steps.filter(({ number }) => search.steps?.includes(number) ?? true);
      yield { ...life, steps };
    }
  }

  /** Returns for each life whether it ends in a failure with this signature. */
  async function fail(lives: readonly Life[], failure: Finding): Promise<readonly boolean[]> {
    return (await player.play(lives)).map((outcome, index) => {
      if (outcome instanceof Error) countError(lives[index] as Life, outcome);
      const other = outcome instanceof Error ? undefined : outcome.failure;
      return other !== undefined && signatureOf(other) === signatureOf(failure);
    });
  }

  function countError({ seed }: Life, { message }: Error): void {
    console.log(`Seed ${seed} is an error. ${message.slice(0, TEXT_LENGTH_MAX)}`);
    process.exitCode = 1;
    tally.count('lives that are errors');
  }

  async function examine(whole: Life, failure: Finding): Promise<string | undefined> {
    const life = { ...whole, steps: whole.steps.filter(({ number }) => number <= failure.step) };
    console.log(`${headingOf(life, failure)}\nRepeating it.`);
    const repeats = await fail(Array(RUNS_OF_A_FAILURE - 1).fill(life), failure);
    if (repeats.includes(false)) {
      console.log(`Seed ${life.seed} has not repeated its difference: ${replayFlags(life)}`);
      tally.count('lives with a difference that did not repeat');
      return undefined;
    }
    print(life, failure);
    toShrink.getOrInsert(signatureOf(failure), { life, failure });
    return replayFlags(life);
  }

  function print(life: Life, failure: Finding): void {
    const replay = `replay: npm run search -- ${replayFlags(life)}`;
    console.log(`FAILED ${headingOf(life, failure)}\n${describeLife(life)}\n${replay}\n`);
  }

  async function record(life: Life, outcome: Outcome): Promise<void> {
    if (outcome instanceof Error) return countError(life, outcome);
    const { classic, headgate, excused, failure } = outcome;
    const excuses = Object.keys(excused).map((id) => `, excused: ${id}`);
    console.log(`Seed ${life.seed}: classic ${classic}, Headgate ${headgate}${excuses.join('')}`);
    tally.count(`lives with classic ${classic}, Headgate ${headgate}`);
    tally.add('lives', excused, failure && (await examine(life, failure)));
  }

  async function work(queue: Generator<Life>, size: number): Promise<void> {
    for (;;) {
      // The helpers of an iterator would close the generator, which the other workers still read.
      const lives = Array.from({ length: size }, () => queue.next().value ?? []).flat();
      if (lives.length === 0) return;
      const outcomes = await player.play(lives);
      for (const [index, life] of lives.entries()) await record(life, outcomes[index] as Outcome);
    }
  }

  console.log(`The logs are in ${player.logDir}.`);
  const shared = livesOf(false);
  await Promise.all([
    ...Array.from({ length: Math.min(SHARED_LIVES, count) }, async (_, index) => {
      await sleep(index * START_INTERVAL_MS);
      await work(shared, 1);
    }),
    work(livesOf(true), BATCH_SIZE),
  ]);
  for (const { life, failure } of toShrink.values()) {
    console.log(`Shrinking seed ${life.seed}.`);
    print(await shrinkLife(life, (lives) => fail(lives, failure)), failure);
  }
}

function headingOf({ seed }: Life, failure: Finding): string {
  return `Seed ${seed}, step ${failure.step}: ${signatureOf(failure)}. ${failure.text.slice(0, TEXT_LENGTH_MAX)}`;
}
