import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startDirectClient } from '../../support/direct/direct-application.ts';
import { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { extendedSuite } from '../../support/extended.ts';
import type { Acl } from '../../support/kafka/acls.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { GATEWAY_ACLS, startSecureCluster } from '../../support/kafka/secure-cluster.ts';
import { requireKafka } from '../../support/prerequisites.ts';
import type { Case } from './case-steps.ts';
import { LOSSES, RESETS } from './commit-cases.ts';
import { type ConcurrentTest, concurrently, type Site, useSite } from './site.ts';
import { nth, testOf, VARIANTS } from './variants.ts';
import { ALLOWED_VERSIONS, REFUSED_VERSIONS } from './version-cases.ts';

const CASES = [...REFUSED_VERSIONS, ...ALLOWED_VERSIONS, ...LOSSES, ...RESETS];
/** A producer must not create a topic that a test has deleted. */
const SETTINGS = { 'auto.create.topics.enable': 'false' };
/** These cases depend on what the brokers report about offsets and commits. */
const ON_KAFKA_3 = ['empty-store', 'renumbered', 'skip-then-loss', 'earlier-loss', 'to-latest'];
const WITH_ACLS = ['named', 'empty-store', 'renumbered', 'skip-then-loss', 'earlier-loss'];

/** Headgate has the ACLs that docs/security.md requires, and these. Clients are super users. */
function useSecureSite(optionalAcls: readonly Acl[]): () => Site {
  const cleanUps = new AsyncDisposableStack();
  let site: Site;
  before(async function () {
    requireKafka(this);
    const folder = mkdtempSync(join(tmpdir(), 'headgate-stopped-'));
    cleanUps.defer(() => rmSync(folder, { recursive: true, force: true }));
    const secure = await startSecureCluster(KAFKA_VERSION, SETTINGS);
    cleanUps.defer(() => secure.stop());
    await secure.addAcls('headgate', [...GATEWAY_ACLS, ...optionalAcls]);
    const [brokers, clientConfig] = [secure.secureBootstrap, secure.clientConfig('admin', 'plain')];
    const client = startDirectClient(brokers, { clientConfig });
    cleanUps.defer(() => client.kill());
    const coordinator = await MeteredGateway.open(folder, secure.gatewayFlags);
    cleanUps.defer(() => coordinator.close());
    await client.call('ping', {});
    site = { cluster: { brokers, folder, client, clientConfig }, coordinator };
  });
  after(() => cleanUps.disposeAsync());
  return () => site;
}

/** @param pass Shifts the variants of the cases that have none of their own. */
function testsOf(site: () => Site, each: Case, pass: number): readonly ConcurrentTest[] {
  const { variants = [nth(VARIANTS, CASES.indexOf(each) + pass)] } = each;
  return variants.map((variant) => {
    let own: MeteredGateway | undefined;
    const siteOfCase = (): Site => ({ ...site(), coordinator: own ?? site().coordinator });
    const test = testOf(siteOfCase, each, variant, each.outcome, async (app) => {
      await app.createTopics();
      await each.run(app);
    });
    return {
      title: test.title,
      async run() {
        const { folder, brokers } = site().cluster;
        if (each.hasOwnHeadgate) own = await MeteredGateway.open(folder, ['--upstream', brokers]);
        await test.run().finally(() => own?.close());
      },
    };
  });
}

function casesWith(ids: readonly string[]): readonly Case[] {
  return CASES.filter(({ id }) => ids.includes(id));
}

extendedSuite('stopped and changed applications on Kafka 4.4.0', () => {
  const site = useSite({ version: '4.4.0', settings: SETTINGS });
  concurrently(CASES.flatMap((each) => testsOf(site, each, 0)));
});

extendedSuite("stopped and changed applications with the manual's ACLs", () => {
  // Without READ, the markers of a transaction that follow the last commit would look unread.
  const site = useSecureSite([['READ', 'TOPIC', 'renumbered-direct-exactly-once-*']]);
  concurrently(casesWith(WITH_ACLS).flatMap((each) => testsOf(site, each, 2)));
});

extendedSuite('stopped and changed applications on Kafka 3.9.2', () => {
  const site = useSite({ version: '3.9.2', settings: SETTINGS });
  concurrently(casesWith(ON_KAFKA_3).flatMap((each) => testsOf(site, each, 1)));
});
