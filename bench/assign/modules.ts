// The custom assignors of `bench assign --module`.

import {
  type AssignorModule,
  parseModuleEntries,
  resolveModulePaths,
} from '../../src/config/assignor-modules.ts';
import { assignmentSettings } from '../../src/config/settings/assignment.ts';
import { AssignorModules } from '../../workers/plugins/assignor-modules.ts';
import { UsageError } from '../lib/run-bench.ts';
import { RUN_DEADLINE_MS } from './pool-throughput.ts';

/** @throws {UsageError} If an entry is invalid. */
export function parseModules(entries: readonly string[] = []): readonly AssignorModule[] {
  const { modules, error } = parseModuleEntries(entries);
  if (error !== undefined) throw new UsageError(`Cannot use --module: ${error}`);
  return resolveModulePaths('.', modules);
}

/** Loads modules as a coordinator does by default, but gives a slow one time to be measured. */
export function openModules(modules: readonly AssignorModule[]): Promise<AssignorModules> {
  return AssignorModules.open({
    modules,
    timeoutMs: RUN_DEADLINE_MS,
    memoryMaxBytes: assignmentSettings['assignor.module.memory.max.bytes'].defaultFor('kip'),
    log: { warn() {}, info() {} },
  });
}
