import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { expect } from 'chai';
import type { DirectApplication } from '../../support/direct/direct-application.ts';
import {
  directProperties,
  libraryJar,
  MAVEN_ENVIRONMENT,
} from '../../support/direct/java-library.ts';
import { projectRoot, run, SHORT_LIVED_JVM } from '../../support/oracle.ts';
import { awaitTasks, NO_ADMIN_PORT } from './draining-process.ts';
import { EOS, type Scenario } from './scenarios.ts';

const SOURCES = join(projectRoot, 'test/interop/direct/spring');
const MAIN = 'SpringApplicationUnderTest';

/** Downloads Spring Boot and compiles the application. Returns its class path. */
async function build(folder: string): Promise<string> {
  const classPath = [folder, join(folder, '*'), libraryJar()].join(delimiter);
  for (const [command = '', ...args] of [
    [
      'mvn',
      '-q',
      '-B',
      '-f',
      SOURCES,
      'dependency:copy-dependencies',
      `-DoutputDirectory=${folder}`,
    ],
    ['javac', '-proc:none', '-cp', classPath, '-d', folder, join(SOURCES, `${MAIN}.java`)],
  ]) {
    const { code, output } = await run(command, args, {
      timeoutMs: 300_000,
      env: MAVEN_ENVIRONMENT,
    });
    expect(code, output).to.equal(0);
  }
  return classPath;
}

function argumentsOf(
  app: DirectApplication,
  headgate: string,
  classPath: string,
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
    ...[...SHORT_LIVED_JVM, '-cp', classPath, `example.${MAIN}`],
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
    const classPath = await build(mkdtempSync(join(app.cluster.folder, 'spring-')));
    const args = argumentsOf(app, gateway.bootstrap, classPath, 'a');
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

      const backArgs = argumentsOf(app, gateway.bootstrap, classPath, 'b', 'gateway');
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

export const SPRING_DRAIN: Scenario = {
  id: 'drain-spring',
  title: 'drains a Spring Boot application with a management port once, in its listener',
  options: {},
  flags: NO_ADMIN_PORT,
  async run(app, { bootstrap }) {
    const classPath = await build(mkdtempSync(join(app.cluster.folder, 'spring-')));
    await app.createTopics();
    await app.feed(4);
    const start = (name: string) =>
      spawn('java', [...argumentsOf(app, bootstrap, classPath, name), '--supplier=true'], {
        stdio: ['ignore', 'pipe', 'ignore'],
      });
    const [a, b] = [start('a'), start('b')];
    let log = '';
    a.stdout.on('data', (chunk: Buffer) => {
      log += chunk;
    });
    b.stdout.resume();
    try {
      await awaitTasks(app, bootstrap, 'a task on each', (count) => count('a') * count('b') === 1);
      await app.progresses();
      a.kill('SIGTERM');
      await once(a, 'close');
      expect(log.match(/Tomcat started on port/g), 'the web servers').to.have.length(2);
      const messages = log.match(/\[drain-spring\] The drain .*/g) ?? [];
      console.log(`      ${messages.join('\n      ')}`);
      expect(messages).to.have.length(1);
      expect(messages[0]).to.contain('It is safe to stop');
      await app.progresses();
      await app.expectExactOutput();
    } finally {
      for (const child of [a, b]) if (child.kill('SIGKILL')) await once(child, 'exit');
    }
  },
};
