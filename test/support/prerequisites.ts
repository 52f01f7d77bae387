import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Context } from 'mocha';

/**
 * Skips the test or suite if `reason` names something that this machine lacks. With
 * `TEST_STRICT=1`, which `.ci/run` sets, the test fails instead.
 */
export function skipOrFail(test: Context, reason: string | undefined): void {
  if (reason === undefined) return;
  if (process.env['TEST_STRICT'] === '1') {
    throw new Error(`${reason}. TEST_STRICT=1 does not allow this test to be skipped.`);
  }
  console.log(`      skipped: ${reason}`);
  test.skip();
}

/** Returns a message about the first of these programs that is not on the `PATH`, if any. */
export function missingTool(...tools: readonly string[]): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const missing = tools.find((tool) => !folders.some((folder) => existsSync(join(folder, tool))));
  return missing && `${missing} was not found (see "Required tools" in test/README.md)`;
}

export function requireTools(test: Context, ...tools: readonly string[]): void {
  skipOrFail(test, missingTool(...tools));
}

/** The programs that download and run real Kafka brokers, tools and applications. */
export const KAFKA_TOOLS = ['java', 'javac', 'mvn'] as const;

export function requireKafka(test: Context): void {
  requireTools(test, ...KAFKA_TOOLS);
}
