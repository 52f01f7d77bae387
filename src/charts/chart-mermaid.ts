import type { ChartDrawing, Frame } from './chart-drawing.ts';

/** Renders a diagram as a Mermaid state diagram, in which frames are composite states. */
export function chartMermaid({ model, title, arrows, frames }: ChartDrawing): string {
  const marked = Object.keys(model.marks);
  const lines = [
    ...compositeLines(frames, 0),
    `[*] --> ${model.initial}`,
    ...arrows.map(({ from, to, label }) => `${from} --> ${to} : ${sanitize(label)}`),
    ...frames.map(({ to, label }, depth) => `frame${depth} --> ${to} : ${sanitize(label)}`),
    ...model.states.filter(({ final }) => final).map(({ name }) => `${name} --> [*]`),
    ...model.states.flatMap(({ name, note }) => {
      const notes = [note, model.marks[name]].filter((text) => typeof text === 'string');
      return notes.length === 0 ? [] : [`note right of ${name} : ${sanitize(notes.join(', '))}`];
    }),
    ...(marked.length === 0
      ? []
      : [
          'classDef now fill:#ffd479,stroke:#b7791f,stroke-width:2px',
          `class ${marked.join(',')} now`,
        ]),
  ];
  return `---\ntitle: ${sanitize(title)}\n---\nstateDiagram-v2\n${lines.map((line) => `  ${line}\n`).join('')}`;
}

function compositeLines(frames: readonly Frame[], depth: number): readonly string[] {
  const frame = frames[depth];
  if (frame === undefined) return [];
  const ownStates = frame.states.filter((state) => !frames[depth + 1]?.states.includes(state));
  const body = [...compositeLines(frames, depth + 1), ...ownStates];
  return [
    `state "any of these states" as frame${depth} {`,
    ...body.map((line) => `  ${line}`),
    '}',
  ];
}

/** Replaces the characters that end a label in Mermaid. */
function sanitize(text: string): string {
  return text.replaceAll(':', ' -').replaceAll(';', ',').replaceAll('\n', ' ');
}
