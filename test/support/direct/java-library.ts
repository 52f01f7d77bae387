import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, statSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { VERSION } from '../../../src/lib/version.ts';
import { oracleEnvironment, projectRoot } from '../oracle.ts';

export const LIBRARY_FOLDER = join(projectRoot, 'src/java');
export const MAVEN_ENVIRONMENT = { MAVEN_OPTS: '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC' };

let checkedJar: string | undefined;

/**
 * Returns the jar of the Java library. The first call builds it if it is missing or outdated. A
 * later build would block the proxies that a running test has in this process.
 */
export function libraryJar(): string {
  checkedJar ??= buildJar();
  return checkedJar;
}

function buildJar(): string {
  const jar = join(LIBRARY_FOLDER, `target/headgate-streams-${VERSION}.jar`);
  const sources = readdirSync(join(LIBRARY_FOLDER, 'src/main'), {
    recursive: true,
    encoding: 'utf8',
  });
  const changedAtMs = (file: string) => statSync(join(LIBRARY_FOLDER, 'src/main', file)).mtimeMs;
  if (!existsSync(jar) || statSync(jar).mtimeMs < Math.max(...sources.map(changedAtMs))) {
    execFileSync('mvn', ['-q', '-B', '-Dmaven.test.skip', 'package'], {
      cwd: LIBRARY_FOLDER,
      env: { ...oracleEnvironment, ...MAVEN_ENVIRONMENT },
      stdio: ['ignore', 2, 2],
    });
    // Maven does not write an unchanged jar, so every later test process would build it again.
    const now = new Date();
    utimesSync(jar, now, now);
  }
  return jar;
}

/** The properties of docs/direct-mode.md. */
export function directProperties(brokers: string, headgate: string): Record<string, string> {
  return {
    'bootstrap.servers': brokers,
    'headgate.bootstrap.servers': headgate,
    'default.client.supplier': 'io.headgate.streams.DirectClientSupplier',
    '__internal.consumer.wrapper__': 'io.headgate.streams.DirectConsumer',
  };
}
