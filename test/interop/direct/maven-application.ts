/** Applications with dependencies of their own, which can contain code of the manual as printed. */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, delimiter, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Cluster } from '../../support/direct/direct-application.ts';
import { libraryJar, MAVEN_ENVIRONMENT } from '../../support/direct/java-library.ts';
import { KAFKA_VERSION } from '../../support/kafka/java-program.ts';
import { oracleHome, projectRoot, run, SHORT_LIVED_JVM } from '../../support/oracle.ts';
import { waitFor } from '../../support/wait-for.ts';

const SIGTERM_EXIT_CODE = 143;
const INCLUDE = /^ *\/\/ Include the block of (\S+) with "(.*)"\.$/gm;
const LOG_TAIL_LENGTH = 6_000;
const builds = new Map<string, Promise<string>>();

/** The only change is that a web server listens on a free loopback port. */
function blockOf(page: string, text: string): string {
  const content = readFileSync(join(projectRoot, page), 'utf8');
  const blocks = [...content.matchAll(/^```java\n(.*?)^```$/gms)].map(([, block = '']) => block);
  const matches = blocks.filter((block) => block.includes(text));
  expect(matches, `blocks of ${page} with "${text}"`).to.have.length(1);
  return matches.join('').replace('InetSocketAddress(8080)', 'InetSocketAddress("127.0.0.1", 0)');
}

async function compile(source: string, folder: string): Promise<string> {
  const oracleClasses = join(oracleHome, KAFKA_VERSION, 'classes');
  const classPath = [folder, join(folder, '*'), libraryJar(), oracleClasses].join(delimiter);
  const expanded = join(folder, basename(source));
  const include = (_: string, page: string, text: string) => blockOf(page, text);
  writeFileSync(expanded, readFileSync(source, 'utf8').replace(INCLUDE, include));
  const download = ['dependency:copy-dependencies', `-DoutputDirectory=${folder}`];
  for (const [command = '', ...args] of [
    ['mvn', '-q', '-B', '-f', dirname(source), ...download],
    // Micronaut generates its beans with an annotation processor.
    ['javac', '-J-XX:TieredStopAtLevel=1', '-proc:full', '-cp', classPath, '-d', folder, expanded],
  ]) {
    const options = { timeoutMs: 300_000, env: MAVEN_ENVIRONMENT };
    const { code, output } = await run(command, args, options);
    expect(code, output).to.equal(0);
  }
  return classPath;
}

/** Compiles a source file with the dependencies of the POM beside it. Returns the JVM's options. */
export async function buildApplication({ folder }: Cluster, file: string): Promise<string[]> {
  const key = join(folder, file);
  const source = join(projectRoot, 'test/interop/direct', file);
  const classPath = builds.get(key) ?? compile(source, mkdtempSync(join(folder, 'build-')));
  builds.set(key, classPath);
  return [...SHORT_LIVED_JVM, '-cp', await classPath];
}

export class MavenApplication {
  /** Both output streams. */
  log = '';
  readonly child: ChildProcessWithoutNullStreams;
  #hasExited = false;

  constructor(args: readonly string[], variables: NodeJS.ProcessEnv = {}) {
    const env = { ...process.env, DRAIN_SECONDS: '540', ...variables };
    this.child = spawn('java', args, { env }).on('close', () => {
      this.#hasExited = true;
    });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.on('data', (chunk: Buffer) => {
        this.log += chunk;
      });
  }

  /** Runs the test, prints the end of the log if it fails, and kills the process. */
  async during(test: () => Promise<void>): Promise<void> {
    try {
      await test();
    } catch (error) {
      // A client without a broker repeats these lines many times a second.
      const lines = this.log
        .split('\n')
        .filter((line) => !/Rebootstrapping|disconnected/.test(line));
      console.log(lines.join('\n').slice(-LOG_TAIL_LENGTH));
      throw error;
    } finally {
      this.child.kill('SIGKILL');
      await this.exitCode();
    }
  }

  async logs(text: string, fromIndex = 0): Promise<void> {
    await this.#waitFor(text, () => this.#hasExited || this.log.includes(text, fromIndex));
    expect(this.log.slice(fromIndex)).to.contain(text);
  }

  async exitCode(): Promise<number | null> {
    await this.#waitFor('the exit', () => this.#hasExited);
    return this.child.exitCode;
  }

  /** Waits for the exit after SIGTERM, and returns the result of the application's only drain. */
  async drainResult(applicationId: string): Promise<string> {
    expect(await this.exitCode()).to.equal(SIGTERM_EXIT_CODE);
    const messages = this.log.match(new RegExp(`\\[${applicationId}\\] The drain .*`, 'g')) ?? [];
    console.log(`      ${messages.join('\n      ')}`);
    expect(messages).to.have.length(1);
    return messages.join('');
  }

  async #waitFor(description: string, poll: () => boolean): Promise<void> {
    await waitFor(description, poll, { timeoutMs: 180_000, pause: () => sleep(100) });
  }
}
