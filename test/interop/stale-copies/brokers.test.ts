/** Brokers that do not tell the library what it asks about a changelog. */

import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { expect } from 'chai';
import { extendedSuite } from '../../support/extended.ts';
import { createAcls } from '../../support/kafka/acls.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import type { LoadClient } from '../../support/kafka/load-client.ts';
import { WireClient } from '../../support/server/wire-client.ts';
import { concurrently } from '../lost-state/site.ts';
import {
  COMPACTED,
  EXACTLY_ONCE,
  FULL_STOP,
  OLD_GLOBAL_TABLE,
  OLD_VOLUME,
  SHORTER_CHANGELOG,
} from './cases.ts';
import { type Case, isDiscarded, testOf } from './expectations.ts';
import { type Instance, RowsApplication, type Variant } from './rows-application.ts';
import { EXPIRING, makeCopy, outcomeOf, outdateCopy, returnToCopy } from './scenarios.ts';
import { useSite } from './site.ts';

/** The admin client gives up on a request after `default.api.timeout.ms`, by default 60 s. */
const FREEZE_MS = 70_000;
const SUBJECTS: Readonly<Record<string, Variant>> = {
  'an at-least-once task': {},
  'an exactly-once task': EXACTLY_ONCE,
  'a global table': { stores: ['global'] },
};

extendedSuite('an instance whose broker freezes during the check of a stale copy', () => {
  const site = useSite();
  type Check = { readonly app: RowsApplication; readonly instance: Instance };
  const waiting = new Map<string, Check>();
  const closed = new Map<string, Check & { readonly failure: unknown }>();

  /** Returns an instance that is about to ask the broker about its changelog. */
  async function reachCheck(id: string, variant: Variant, jvm: LoadClient): Promise<Check> {
    const app = new RowsApplication(id, site(), variant);
    await app.create(EXPIRING);
    await makeCopy(app);
    await outdateCopy(app);
    const instance = await app.launch('a', { jvm, pausesAdmin: true });
    const isPaused = async () => (await app.healthyStatus(instance)).isAdminPaused;
    await app.waitFor(`the check of ${id}`, isPaused);
    return { app, instance };
  }

  before(async () => {
    const reachAll = (prefix: string, jvm: LoadClient) =>
      Promise.all(
        Object.entries(SUBJECTS).map(
          async ([subject, variant], index) =>
            [subject, await reachCheck(`${prefix}-${index}`, variant, jvm)] as const,
        ),
      );
    // The process of an instance that is closed in its constructor ends, and so releases its disk.
    const [shared, ending] = [await site().sharedJvm(), site().startJvm(KAFKA_VERSION)];
    const [toWait, toClose] = await Promise.all([
      reachAll('waiting', shared),
      reachAll('closing', ending),
    ]);
    for (const [subject, check] of toWait) waiting.set(subject, check);
    process.kill(site().broker.pid, 'SIGSTOP');
    try {
      for (const [, { instance }] of [...toWait, ...toClose])
        await instance.jvm.call('resumeAdmin', { name: instance.name });
      const closing = toClose.map(async ([subject, check]) => {
        await sleep(5_000);
        const failure = await check.app.close(check.instance).catch((error) => error);
        closed.set(subject, { ...check, failure });
      });
      await Promise.all([sleep(FREEZE_MS), ...closing]);
      await ending.kill();
    } finally {
      process.kill(site().broker.pid, 'SIGCONT');
    }
  });

  concurrently(
    Object.keys(SUBJECTS).flatMap((subject) => [
      {
        title: `waits, and then discards the copy of ${subject}`,
        async run() {
          const { app, instance } = waiting.get(subject) ?? expect.fail('No instance waits');
          await isDiscarded(app, await outcomeOf(app, instance));
        },
      },
      {
        title: `can be closed meanwhile, and discards the copy of ${subject} at its next start`,
        async run() {
          const { app, failure } = closed.get(subject) ?? expect.fail('No instance was closed');
          if (failure !== undefined) throw failure;
          await isDiscarded(app, await returnToCopy(app));
        },
      },
    ]),
  );
});

/**
 * The library cannot read the retention of a global table's topic, and assumes Kafka's default of a day.
 * Moving the samples two days back stands for an absence beyond that default.
 */
const GLOBAL_TABLE_AFTER_TWO_DAYS: Case = {
  ...OLD_GLOBAL_TABLE,
  async scenario(app) {
    await app.create(EXPIRING);
    await makeCopy(app);
    await outdateCopy(app);
    const folder = join(app.folderOn('a'), 'global/.headgate');
    for (const file of readdirSync(folder).map((name) => join(folder, name))) {
      const words = readFileSync(file, 'utf8').split(' ').slice(0, -1);
      const body = words
        .map((word, index) => (index % 3 === 2 ? Number(word) - 2 * 86_400_000 : word))
        .join(' ');
      writeFileSync(file, `${body} ${crc32(body)}\n`);
    }
    return returnToCopy(app);
  },
};

extendedSuite('an application that may not describe the configs of its topics', () => {
  const site = useSite({
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
  });
  before(async () => {
    const broker = await WireClient.connect(Number(site().broker.address.split(':')[1]));
    await createAcls([broker], 'ANONYMOUS', [
      ['ALL', 'TOPIC', 'denied-*'],
      ['DESCRIBE_CONFIGS', 'TOPIC', 'denied-*', 'DENY'],
    ]).finally(() => broker.destroy());
    const { admin } = site();
    await admin.call('createTopics', { topics: { 'denied-topic': 1 } });
    const description = await admin.call('topics', { prefix: 'denied-' }).catch(String);
    expect(description).to.contain('TopicAuthorizationException');
  });

  const cases: readonly Case[] = [
    OLD_VOLUME,
    GLOBAL_TABLE_AFTER_TWO_DAYS,
    FULL_STOP,
    COMPACTED,
    SHORTER_CHANGELOG,
  ];
  concurrently(cases.map((each) => testOf(site, { ...each, name: `denied-${each.name}` })));
});
