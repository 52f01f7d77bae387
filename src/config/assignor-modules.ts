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

/** Each module runs in a separate child process. */
const MODULES_MAX = 16;

export const ALLOWED_MODULES = `a comma-separated list of up to ${MODULES_MAX} name=path entries with unique names other than ${ASSIGNORS.join(', ')}`;

/** Returns undefined if the list is invalid. {@link findModulesError} gives the reason. */
export function readAssignorModules(text: string): readonly AssignorModule[] | undefined {
  const { modules, fault } = modulesOf(splitList(text));
  return fault === undefined ? modules : undefined;
}

/** Describes the first invalid entry, if any. */
export function faultInModules(text: string): string | undefined {
  return modulesOf(splitList(text)).fault;
}

/** Parses `name=path` entries. Stops at the first invalid one and describes it in `error`. */
export function modulesOf(entries: readonly string[]): {
  readonly modules: readonly AssignorModule[];
  readonly fault?: string;
} {
  const modules: AssignorModule[] = [];
  const refused = (fault: string) => ({ modules, fault });
  for (const entry of entries) {
    const [, name, file] = /^([^=]*)=([^\0]+)$/.exec(entry) ?? [];
    if (name === undefined || file === undefined) {
      return refused(`"${entry}" is not of the form name=path`);
    }
    if (!/^[\w.-]{1,64}$/.test(name)) {
      return refused(`"${name}" is not a valid name (1 to 64 letters, digits, ".", "-" or "_")`);
    }
    if ((ASSIGNORS as readonly string[]).includes(name)) {
      return refused(`"${name}" is the name of a built-in assignor`);
    }
    if (modules.some((each) => each.name === name))
      return refused(`"${name}" appears more than once`);
    if (modules.length === MODULES_MAX) {
      return refused(`"${name}" exceeds the limit of ${MODULES_MAX} modules`);
    }
    modules.push({ name, file: file.trim() });
  }
  return { modules };
}

export function writeAssignorModules(modules: readonly AssignorModule[]): string {
  return modules.map(({ name, file }) => `${name}=${file}`).join(',');
}

export function modulesIn(
  folder: string,
  modules: readonly AssignorModule[] = [],
): readonly AssignorModule[] {
  return modules.map(({ name, file }) => ({ name, file: resolve(folder, file) }));
}
