/**
 * Options for all worker pools. The flag makes Piscina load a worker's file with `import` instead
 * of `require`, because Node.js has aborted the whole process when a thread was terminated in the
 * middle of a `require`. That can happen on an early shutdown, or when a deadline expires.
 */
export const threadOptions: { readonly execArgv: string[]; readonly recordTiming: false } = {
  execArgv: ['--no-require-module'],
  recordTiming: false,
};
