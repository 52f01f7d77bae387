import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { build, stop } from 'esbuild';

const BUNDLED_PACKAGES = ['preact', 'eventsource-parser'];

/** Bundles the web console from the sources of a clone, and returns its files by name. */
export async function bundleConsole(): Promise<ReadonlyMap<string, Uint8Array>> {
  const licenses = BUNDLED_PACKAGES.map((name) => {
    const license = readFileSync(new URL('LICENSE', import.meta.resolve(`${name}/package.json`)));
    return `/*! Includes ${name}.\n${license}*/`;
  });
  const { outputFiles } = await build({
    absWorkingDir: join(import.meta.dirname, '../console'),
    entryPoints: ['index.html', 'icon.svg', 'main.tsx', 'styles/main.css'],
    entryNames: '[name]',
    // esbuild demands a folder for several entry points, although it writes nothing.
    outdir: 'bundle',
    write: false,
    loader: { '.html': 'copy', '.svg': 'copy' },
    bundle: true,
    minify: true,
    format: 'esm',
    target: 'es2023',
    footer: { js: licenses.join('\n') },
    logLevel: 'silent',
  });
  // esbuild's process would otherwise stay for as long as the server.
  await stop();
  return new Map(outputFiles.map(({ path, contents }) => [basename(path), contents]));
}
