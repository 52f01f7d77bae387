// Bundles the web console into dist/console, from where the admin server serves it.

import { readFileSync } from 'node:fs';
import { build } from 'esbuild';

const licenses = ['preact', 'eventsource-parser'].map((name) => {
  const license = readFileSync(new URL('LICENSE', import.meta.resolve(`${name}/package.json`)));
  return `/*! Includes ${name}.\n${license}*/`;
});

await build({
  entryPoints: ['index.html', 'icon.svg', 'main.tsx', 'styles/main.css'].map(
    (file) => `src/console/${file}`,
  ),
  entryNames: '[name]',
  outdir: 'dist/console',
  loader: { '.html': 'copy', '.svg': 'copy' },
  bundle: true,
  minify: true,
  format: 'esm',
  target: 'es2023',
  footer: { js: licenses.join('\n') },
  logLevel: 'warning',
});
