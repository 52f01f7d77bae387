import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdtempSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import {
  type Cluster,
  type DirectApplication,
  SLOW_FEED,
} from '../../support/direct/direct-application.ts';
import {
  directProperties,
  LIBRARY_FOLDER,
  libraryJar,
  MAVEN_ENVIRONMENT,
} from '../../support/direct/java-library.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { oracleHome, projectRoot, run, SHORT_LIVED_JVM } from '../../support/oracle.ts';
import { awaitTasks, NO_ADMIN_PORT } from './draining-process.ts';
import { buildApplication, MavenApplication } from './maven-application.ts';
import { EOS, type Scenario } from './scenarios.ts';

const MAIN = 'SpringApplicationUnderTest';
const SOURCE = `spring/${MAIN}.java`;

/** Returns the arguments of `java` that start the application from a plain class path. */
async function buildClasses(cluster: Cluster): Promise<string[]> {
  return [...(await buildApplication(cluster, SOURCE)), `example.${MAIN}`];
}

/**
 * Returns the arguments of `java` that start the application from an executable jar. The files of
 * NextKafka.java are among the application's own, and so take precedence over Kafka's nested jars.
 */
async function buildJarWithNextKafka({ folder }: Cluster): Promise<string[]> {
  const cwd = mkdtempSync(join(folder, 'jar-'));
  const source = join(projectRoot, 'test/interop/direct', SOURCE);
  cpSync(join(dirname(source), 'pom.xml'), join(cwd, 'pom.xml'));
  cpSync(source, join(cwd, `src/main/java/example/${MAIN}.java`));
  const nextKafka = join(LIBRARY_FOLDER, 'src/test/java/io/headgate/streams/NextKafka.java');
  const kafka = join(oracleHome, KAFKA_VERSION, 'lib/*');
  for (const [command = '', ...args] of [
    ['java', ...SHORT_LIVED_JVM, '-cp', kafka, nextKafka, 'src/main/resources'],
    ['mvn', '-q', '-B', `-Dlibrary=${libraryJar()}`, 'package'],
  ]) {
    const options = { cwd, timeoutMs: 300_000, env: MAVEN_ENVIRONMENT };
    const { code, output } = await run(command, args, options);
    expect(code, output).to.equal(0);
  }
  return [...SHORT_LIVED_JVM, '-jar', join(cwd, 'target/spring-application-1.jar')];
}

function argumentsOf(
  app: DirectApplication,
  headgate: string,
  launch: readonly string[],
  name: string,
  mode: 'direct' | 'gateway' = 'direct',
): string[] {
  const { folder, brokers } = app.cluster;
  const properties = {
    ...(mode === 'direct' && directProperties(brokers, headgate)),
    ...EOS.config,
    'application.id': app.id,
    'client.id': `${app.id}-${name}`,
    'group.protocol': 'streams',
    'state.dir': mkdtempSync(join(folder, 'state-')),
    'statestore.cache.max.bytes': 0,
  };
  return [
    ...launch,
    ...['server', 'management.server'].flatMap((server) => [
      `--${server}.address=127.0.0.1`,
      `--${server}.port=0`,
    ]),
    `--spring.kafka.bootstrap-servers=${mode === 'direct' ? brokers : headgate}`,
    `--spring.kafka.streams.application-id=${app.id}`,
    ...Object.entries(properties).map(
      ([key, value]) => `--spring.kafka.streams.properties[${key}]=${value}`,
    ),
  ];
}

export const SPRING_BOOT: Scenario = {
  id: 'spring',
  title: 'runs a Spring Boot application only with its bean, and returns to the gateway without it',
  options: {},
  async run(app, gateway) {
    const launch = await buildClasses(app.cluster);
    const args = argumentsOf(app, gateway.bootstrap, launch, 'a');
    await app.createTopics();
    const { code, output } = await run('java', args, { timeoutMs: 240_000 });
    expect(code).to.equal(1);
    expect(output).to.contain('call StreamsBuilderFactoryBean.setClientSupplier');

    const direct = spawn('java', [...args, '--supplier=true'], { stdio: 'ignore' });
    const children = [direct];
    try {
      await app.feed(4);
      await app.progresses();
      expect((await app.settled(1)).members[0]?.isDirect).to.equal(true);

      const backArgs = argumentsOf(app, gateway.bootstrap, launch, 'b', 'gateway');
      const back = spawn('java', backArgs, { stdio: 'ignore' });
      children.push(back);
      await app.settled(2);
      direct.kill('SIGTERM');
      await once(direct, 'exit');
      expect((await app.settled(1)).members[0]?.isDirect).to.equal(false);
      await app.progresses();
      await app.expectExactOutput();
    } finally {
      for (const child of children) if (child.kill('SIGKILL')) await once(child, 'exit');
    }
  },
};

function drained(
  id: string,
  how: string,
  flags: readonly string[],
  build = buildClasses,
): Scenario {
  return {
    id,
    title: `drains a Spring Boot application with a management port once, ${how}`,
    options: { ...EOS, ...SLOW_FEED },
    flags: NO_ADMIN_PORT,
    async run(app, { bootstrap }) {
      const launch = await build(app.cluster);
      await app.createTopics();
      await app.feed(4);
      await app.start('b');
      const a = new MavenApplication([
        ...argumentsOf(app, bootstrap, launch, 'a'),
        '--supplier=true',
        ...flags,
      ]);
      await a.during(async () => {
        await a.logs(`Started ${MAIN}`);
        await awaitTasks(
          app,
          bootstrap,
          'a task on each',
          (count) => count('a') * count('b') === 1,
        );
        await app.progresses();
        a.child.kill('SIGTERM');
        expect(await a.drainResult(id)).to.contain('It is safe to stop');
        expect(a.log.match(/Tomcat started on port/g), 'the web servers').to.have.length(2);
        expect(a.log.includes('Draining on SIGTERM')).to.equal(flags.includes('--sigterm=true'));
        // The library would refuse release 4.5.0 if it could not read its classes from a nested jar.
        expect(a.log.match(/untested with Kafka Streams 4\.5\.0/g) ?? []).to.have.length(
          build === buildJarWithNextKafka ? 1 : 0,
        );
        for (const step of ['Commencing graceful shutdown', 'PENDING_SHUTDOWN to NOT_RUNNING'])
          await a.logs(step, a.log.indexOf('It is safe to stop'));
        await app.progresses();
        await app.expectExactOutput();
      });
    },
  };
}

export const SPRING_DRAINS: readonly Scenario[] = [
  drained('drain-spring', 'in its listener', []),
  drained('drain-spring-sigterm', 'on SIGTERM, despite a leftover listener', ['--sigterm=true']),
];

export const NEXT_KAFKA = drained(
  'drain-next-kafka',
  'from an executable jar whose Kafka 4.5 has the constructor of KIP-1313',
  ['--sigterm=true'],
  buildJarWithNextKafka,
);
