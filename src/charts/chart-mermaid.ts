import { escapeMermaid } from '../lib/escape.ts';
import { type ChartDrawing, invokeCaptions } from './chart-drawing.ts';

/**
 * Renders a diagram as a Mermaid state diagram. Mermaid overlaps the labels of arrows that leave a
 * composite state, so a frame is drawn as a dashed node that lists its states.
 */
export function chartMermaid({ model, title, arrows, frames }: ChartDrawing): string {
  const marked = Object.keys(model.marks);
  const lines = [
    'classDef anyOf fill:none,stroke-dasharray:4',
    `[*] --> ${model.initial}`,
    ...arrows.map(({ from, to, label }) => `${from} --> ${to} : ${escapeMermaid(label)}`),
    ...frames.flatMap(({ states, to, label }, depth) => [
      `state "any of ${states.join(', ')}" as frame${depth}`,
      `class frame${depth} anyOf`,
      `frame${depth} --> ${to} : ${escapeMermaid(label)}`,
    ]),
    ...model.states.filter(({ final }) => final).map(({ name }) => `${name} --> [*]`),
    ...model.states.flatMap((state) => {
      const { name, note } = state;
      const notes = [...invokeCaptions(state), note, model.marks[name]].filter(
        (text) => typeof text === 'string',
      );
      return notes.length === 0
        ? []
        : [`note right of ${name} : ${escapeMermaid(notes.join(', '))}`];
    }),
    ...(marked.length === 0
      ? []
      : [
          'classDef now fill:#ffd479,stroke:#b7791f,stroke-width:2px',
          `class ${marked.join(',')} now`,
        ]),
  ];
  return `---\ntitle: ${JSON.stringify(title)}\n---\nstateDiagram-v2\n${lines.map((line) => `  ${line}\n`).join('')}`;
}
