import { instance } from '@viz-js/viz';

/** The Graphviz WebAssembly module is slow to start, so it is loaded once, on first use. */
let graphviz: ReturnType<typeof instance> | undefined;

/** Renders Graphviz DOT as SVG. Throws if the input is invalid. */
export async function dotSvg(dot: string): Promise<string> {
  graphviz ??= instance();
  const viz = await graphviz;
  const result = viz.render(dot, { format: 'svg', engine: 'dot' });
  if (result.status === 'failure') {
    const reasons = result.errors.map(({ message }) => message).join('; ');
    throw new Error(`Cannot draw the chart: ${reasons}`);
  }
  return result.output;
}
