/** Makes `require` reject ES modules, so that Piscina falls back to `import`. */
const NO_REQUIRE = '--no-experimental-require-module';

/**
 * Options for all worker pools. Piscina tries to load a worker's file with `require` first, and
 * Node.js 20 aborts the whole process if the thread is terminated meanwhile. That can happen on an
 * early shutdown, or when a deadline expires on a loaded machine.
 */
export const threadOptions: { readonly execArgv: string[]; readonly recordTiming: false } = {
  execArgv: process.allowedNodeEnvironmentFlags.has(NO_REQUIRE) ? [NO_REQUIRE] : [],
  recordTiming: false,
};
