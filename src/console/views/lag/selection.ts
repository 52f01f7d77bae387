import { hrefWith, useRoute } from '../../lib/route.ts';

/** The URL parameters that select what the chart shows. They are also filters of the lag route. */
const KINDS = ['task', 'member', 'subtopology'] as const;

export type Selection = { readonly kind: (typeof KINDS)[number]; readonly id: string };

export function useSelection(): Selection | undefined {
  const { parameters } = useRoute();
  const kind = KINDS.find((name) => parameters[name]);
  return kind && { kind, id: parameters[kind] ?? '' };
}

/** Returns a link that replaces the selection, or clears it. */
export function selectionHref(selection?: Selection): string {
  return hrefWith(
    Object.fromEntries(KINDS.map((kind) => [kind, kind === selection?.kind ? selection.id : ''])),
  );
}
