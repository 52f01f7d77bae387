// Reads one benchmark case (a "cell") per line, runs its assignor and prints one result per line,
// as JSON. test/oracle/README-assign.md describes both formats.

import { createInterface } from 'node:readline';
import { parseArgs } from 'node:util';
import { tolerateClosedPipes } from '../src/lib/tolerate-closed-pipes.ts';
import { parseProblemFile } from '../src/problem/read-problem-file.ts';
import { ProblemFileError } from '../src/problem/validators.ts';
import { AssignorPool } from '../workers/pool.ts';
import { openModules, parseModules } from './assign/modules.ts';
import { type CaseOptions, runCase } from './assign/run-case.ts';

/** These counts warm up the JIT compiler and give a 95th percentile within a few seconds. */
const REBALANCES = { warmup: 30, measured: 100 };

async function parseOptions(): Promise<CaseOptions> {
  const { values } = parseArgs({
    options: {
      once: { type: 'boolean', default: false },
      assignment: { type: 'boolean', default: false },
      warm: { type: 'string', default: '1' },
      measure: { type: 'string', default: '1' },
      'throughput-only': { type: 'boolean', default: false },
      threads: { type: 'string' },
      module: { type: 'string', multiple: true },
    },
  });
  const modules = await openModules(parseModules(values.module));
  if (values.once) return { includeAssignment: true, modules };
  return {
    modules,
    includeAssignment: values.assignment,
    timing: { warmSeconds: Number(values.warm), measureSeconds: Number(values.measure) },
    ...(!values['throughput-only'] && { rebalances: REBALANCES }),
    ...(values.threads && { poolThreads: values.threads.split(',').map(Number) }),
  };
}

async function main(options: CaseOptions): Promise<void> {
  const outputClosed = tolerateClosedPipes();
  const { modules } = options;
  const pool = new AssignorPool({
    threads: 1,
    queueMax: 1,
    log: { warn() {} },
    ...(modules && { modules }),
  });
  const lines = createInterface({
    input: process.stdin,
    crlfDelay: Infinity,
    signal: outputClosed,
  });
  let lineNumber = 0;
  try {
    for await (const line of lines) {
      if (outputClosed.aborted) break;
      lineNumber++;
      if (line.trim() === '') continue;
      console.log(JSON.stringify(await runCase(parseProblemFile(line), options, pool)));
    }
  } catch (error) {
    if (!(error instanceof ProblemFileError)) throw error;
    console.error(`Invalid case on line ${lineNumber}: ${error.message}`);
    process.exitCode = 1;
  } finally {
    // An open input pipe would keep the process alive after an error.
    process.stdin.destroy();
    await pool.close();
    await modules?.close();
  }
}

await main(await parseOptions());
