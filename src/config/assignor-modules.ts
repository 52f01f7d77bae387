/** Parses the custom assignors given by `assignors.modules` and `assign --module`. */

import { resolve } from 'node:path';
import { ASSIGNORS } from '../../machines/model/assignors.ts';
import { splitList } from './setting.ts';

/** A custom assignor. Groups select it by `name`. */
export type AssignorModule = {
  readonly name: string;
  /** The path of an ES module. Absolute in a resolved configuration. */
  readonly file: string;
};

/** The number of modules is limited because each one runs in its own child process. */
const MODULES_MAX = 16;

export const ALLOWED_MODULES = `a comma-separated list of up to ${MODULES_MAX} name=path entries with unique names other than ${ASSIGNORS.join(', ')}`;

/** Returns undefined if the list is invalid. {@link findModulesError} gives the reason. */
export function parseAssignorModules(text: string): readonly AssignorModule[] | undefined {
  const { modules, error } = parseModuleEntries(splitList(text));
  return error === undefined ? modules : undefined;
}

/** Describes the first invalid entry, if any. */
export function findModulesError(text: string): string | undefined {
  return parseModuleEntries(splitList(text)).error;
}

/** Parses `name=path` entries. Stops at the first invalid one and describes it in `error`. */
export function parseModuleEntries(entries: readonly string[]): {
  readonly modules: readonly AssignorModule[];
  readonly error?: string;
} {
  const modules: AssignorModule[] = [];
  const fail = (error: string) => ({ modules, error });
  for (const entry of entries) {
    const [, name, file] = /^([^=]*)=([^\0]+)$/.exec(entry) ?? [];
    if (name === undefined || file === undefined) {
      return fail(`"${entry}" is not of the form name=path`);
    }
    if (!/^[\w.-]{1,64}$/.test(name)) {
      return fail(`"${name}" is not a valid name (1 to 64 letters, digits, ".", "-" or "_")`);
    }
    if ((ASSIGNORS as readonly string[]).includes(name)) {
      return fail(`"${name}" is the name of a built-in assignor`);
    }
    if (modules.some((module) => module.name === name))
      return fail(`"${name}" appears more than once`);
    if (modules.length === MODULES_MAX) {
      return fail(`"${name}" exceeds the limit of ${MODULES_MAX} modules`);
    }
    modules.push({ name, file: file.trim() });
  }
  return { modules };
}

export function formatAssignorModules(modules: readonly AssignorModule[]): string {
  return modules.map(({ name, file }) => `${name}=${file}`).join(',');
}

export function resolveModulePaths(
  directory: string,
  modules: readonly AssignorModule[] = [],
): readonly AssignorModule[] {
  return modules.map(({ name, file }) => ({ name, file: resolve(directory, file) }));
}
