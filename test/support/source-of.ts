/** Returns the source of a compiled file that package.json names, so that a test needs no build. */
export function sourceOf(compiled: string): string {
  return compiled.replace(/dist\/(.*)\.js$/, '$1.ts');
}
