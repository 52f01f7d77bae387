// Bundles the web console into dist/console, from where the admin server serves it.

import { readFileSync } from 'node:fs';
import { build } from 'esbuild';

const preactLicense = readFileSync(new URL('LICENSE', import.meta.resolve('preact/package.json')));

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
  footer: { js: `/*! Includes Preact.\n${preactLicense}*/` },
  logLevel: 'warning',
});
