import { escapeLine } from '../../lib/escape.ts';

/** Shows text that may contain a client's ids, with control characters made visible. */
export function Text({ children }: { readonly children: string }) {
  return <bdi>{escapeLine(children)}</bdi>;
}

/** Shows an id on one line. The tooltip has the whole id if it is cut off. */
export function Id({ children }: { readonly children: string }) {
  const text = escapeLine(children);
  return (
    <bdi class="id" title={text}>
      {text}
    </bdi>
  );
}
