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
import { type ConcurrentTest, concurrently, type Site } from './site.ts';
import { nth, testOf, VARIANTS } from './variants.ts';
import { ALLOWED_VERSIONS, REFUSED_VERSIONS } from './version-cases.ts';

const CASES = [...REFUSED_VERSIONS, ...ALLOWED_VERSIONS, ...LOSSES, ...RESETS];
/** These cases depend on what the brokers report about offsets and commits. */
const ON_KAFKA_3 = new Set([
  ...['named', 'unoptimized', 'empty-store', 'renumbered', 'refused-reset'],
  ...['skip-then-loss', 'earlier-loss', 'all-deleted', 'to-latest', 'one-input', 'returned'],
]);

const OPTIONAL_ACLS = CASES.filter(({ needsRead }) => needsRead).map(
  ({ id }): Acl => ['READ', 'TOPIC', `${id}-direct-exactly-once-*`],
);

type SecureSite = Site & { openGateway(): Promise<MeteredGateway> };

/** Headgate has the ACLs that docs/security.md requires, and READ for some cases. Clients are super users. */
function useSecureSite(version: string): () => SecureSite {
  const cleanUps = new AsyncDisposableStack();
  let site: SecureSite;
  before(async function () {
    requireKafka(this);
    const folder = mkdtempSync(join(tmpdir(), 'headgate-stopped-'));
    cleanUps.defer(() => rmSync(folder, { recursive: true, force: true }));
    // A producer must not create a topic that a test has deleted.
    const secure = await startSecureCluster(version, { 'auto.create.topics.enable': 'false' });
    cleanUps.defer(() => secure.stop());
    await secure.addAcls('headgate', [
      ...GATEWAY_ACLS,
      ['DESCRIBE_CONFIGS', 'TOPIC', '*'],
      ['DESCRIBE_CONFIGS', 'CLUSTER', 'kafka-cluster'],
      ...OPTIONAL_ACLS,
    ]);
    const [brokers, clientConfig] = [secure.secureBootstrap, secure.clientConfig('admin')];
    const client = cleanUps.adopt(startDirectClient(brokers, { clientConfig }), (jvm) =>
      jvm.kill(),
    );
    const openGateway = async () =>
      cleanUps.adopt(await MeteredGateway.open(folder, secure.gatewayFlags), (each) =>
        each.close(),
      );
    const [coordinator] = await Promise.all([openGateway(), client.call('ping', {})]);
    site = { cluster: { brokers, folder, client, clientConfig }, coordinator, openGateway };
  });
  after(() => cleanUps.disposeAsync());
  return () => site;
}

/** @param pass Shifts the variants of the cases that have none of their own. */
function testsOf(site: () => SecureSite, each: Case, pass: number): readonly ConcurrentTest[] {
  const { variants = [nth(VARIANTS, CASES.indexOf(each) + pass)] } = each;
  return variants.map((variant) => {
    let own: Site | undefined;
    const test = testOf(
      () => own ?? site(),
      each,
      variant,
      each.outcome,
      (app) => app.createTopics().then(() => each.run(app)),
    );
    return {
      title: test.title,
      async run() {
        if (each.hasOwnHeadgate) own = { ...site(), coordinator: await site().openGateway() };
        await test.run();
      },
    };
  });
}

extendedSuite("stopped and changed applications on Kafka 4.4.0, with the manual's ACLs", () => {
  const site = useSecureSite(KAFKA_VERSION);
  for (const [title, cases] of [
    ['with a new version', [...REFUSED_VERSIONS, ...ALLOWED_VERSIONS]],
    ['with deleted topics', [...LOSSES, ...RESETS]],
  ] as const)
    describe(title, () => concurrently(cases.flatMap((each) => testsOf(site, each, 0))));
});

extendedSuite("stopped and changed applications on Kafka 3.9.2, with the manual's ACLs", () => {
  const site = useSecureSite('3.9.2');
  const cases = CASES.filter(({ id }) => ON_KAFKA_3.has(id));
  concurrently(cases.flatMap((each) => testsOf(site, each, 1)));
});
