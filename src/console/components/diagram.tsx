import { type ComponentChildren, h } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useWidth } from '../lib/use-width.ts';
import { ScrollArea } from './scroll-area.tsx';

const ELEMENTS = new Set(['g', 'path', 'polygon', 'polyline', 'ellipse', 'text']);
const ATTRIBUTES = [
  'transform',
  'd',
  'points',
  'cx',
  'cy',
  'rx',
  'ry',
  'x',
  'y',
  'text-anchor',
  'font-size',
  'stroke-dasharray',
];
const MARGIN = 16;
const ZOOM_STEP = 1.5;
const ZOOM_MAX = 4;
/** Keeps a small diagram from being stretched to the width of the page. */
const FIT_SCALE_MAX = 1.15;

/** Returns a CSS class for the node, edge or cluster with the given Graphviz name. */
type Classify = (name: string, element: Element) => string | undefined;

/** Returns the button that a node or edge acts as, if any. */
export type Selectable = (name: string, element: Element) => Button | undefined;

type Button = {
  readonly label: string;
  readonly tooltip?: string;
  readonly isSelected: boolean;
  readonly toggle: () => void;
};

type Props = {
  readonly label: string;
  readonly svg: string;
  readonly classify: Classify;
  readonly legend: ComponentChildren;
  /** CSS selectors in order of preference. The view scrolls to the first part that matches. */
  readonly focus: readonly string[];
  /** The least scale before any zoom. A diagram that is too wide at this scale scrolls. */
  readonly scaleMin: number;
  readonly selectable?: Selectable | undefined;
};

/** Draws Graphviz output in the console's theme, with zoom controls. */
export function Diagram({ label, svg, classify, legend, focus, scaleMin, selectable }: Props) {
  const [zoom, setZoom] = useState(1);
  const root = useMemo(() => parseSvg(svg), [svg]);
  // The style sheet hides Graphviz's title, so the view is cropped to what remains.
  const drawing = useRef<SVGSVGElement>(null);
  const [{ x, y, width, height }, setBounds] = useState(new DOMRect(0, 0, 500, 0));
  useLayoutEffect(() => {
    if (drawing.current) setBounds(drawing.current.getBBox());
  }, [root]);
  const viewBox = [x - MARGIN, y - MARGIN, width + 2 * MARGIN, height + 2 * MARGIN].join(' ');
  const widthPx = (width + 2 * MARGIN) * FIT_SCALE_MAX;
  const [toolbar, availablePx] = useWidth<HTMLDivElement>();
  const fittedPx = Math.min(availablePx, widthPx);
  const unzoomedPx = Math.max(fittedPx, (width + 2 * MARGIN) * scaleMin);
  const [focused, setFocused] = useState<Element>();
  useLayoutEffect(() => {
    setFocused(focus.flatMap((selector) => drawing.current?.querySelector(selector) ?? [])[0]);
  });
  useLayoutEffect(() => {
    if (focused) scrollToCenter(focused);
  }, [focused, unzoomedPx, availablePx]);
  return (
    <>
      <div ref={toolbar} class="toolbar">
        <div class="row">{legend}</div>
        <div class="row">
          <button
            type="button"
            aria-label="Zoom out"
            disabled={unzoomedPx * zoom < fittedPx / 2}
            onClick={() => setZoom(zoom / ZOOM_STEP)}
          >
            −
          </button>
          <button type="button" onClick={() => setZoom(fittedPx / unzoomedPx)}>
            Fit
          </button>
          <button
            type="button"
            aria-label="Zoom in"
            disabled={zoom > ZOOM_MAX}
            onClick={() => setZoom(zoom * ZOOM_STEP)}
          >
            +
          </button>
        </div>
      </div>
      <ScrollArea label={label}>
        <svg
          ref={drawing}
          class="diagram"
          role={selectable ? 'group' : 'img'}
          aria-label={label}
          viewBox={viewBox}
          style={{ width: `${unzoomedPx * zoom}px` }}
        >
          {copyChildren(root, classify, selectable)}
        </svg>
      </ScrollArea>
    </>
  );
}

export function parseSvg(svg: string): Element {
  return new DOMParser().parseFromString(svg, 'image/svg+xml').documentElement;
}

/** An arrow can be much larger than the view, so its label stands for it. */
function anchorOf(part: Element): Element {
  return (part.matches('.edge') && part.querySelector('text')) || part;
}

/** Scrolls only the diagram, so that the page stays in place. A tall part is shown from its top. */
function scrollToCenter(part: Element): void {
  const area = part.closest('.scroll');
  if (area === null) return;
  const inner = anchorOf(part).getBoundingClientRect();
  const outer = area.getBoundingClientRect();
  area.scrollBy(
    inner.x - outer.x - Math.max(MARGIN / 2, (outer.width - inner.width) / 2),
    inner.y - outer.y - Math.max(MARGIN / 2, (outer.height - inner.height) / 2),
  );
}

/** Copies only geometry and text, so that neither colors nor active content reach the page. */
function copyChildren(
  parent: Element,
  classify: Classify,
  selectable?: Selectable,
): ComponentChildren {
  return [...parent.children]
    .filter(({ localName }) => ELEMENTS.has(localName))
    .map((element) => {
      const attributes = Object.fromEntries(
        ATTRIBUTES.map((name) => [name, element.getAttribute(name)]),
      );
      const name = element.querySelector(':scope > title')?.textContent;
      const classes = [
        element.getAttribute('class'),
        element.getAttribute('fill') === 'none' && 'outline',
        name && classify(name, element),
      ];
      const button = name ? selectable?.(name, element) : undefined;
      return h(
        element.localName,
        {
          ...attributes,
          ...(button && buttonAttributes(button)),
          'data-name': name,
          class: classes.filter(Boolean).join(' '),
        },
        element.localName === 'text'
          ? element.textContent
          : copyChildren(element, classify, selectable),
        // A line is too thin to point at, so an invisible wide one follows it.
        button && (
          <path class="target" d={element.querySelector('path')?.getAttribute('d') ?? ''} />
        ),
        button?.tooltip && <title>{button.tooltip}</title>,
      );
    });
}

function buttonAttributes({ label, isSelected, toggle }: Button): object {
  return {
    role: 'button',
    tabindex: 0,
    'aria-label': label,
    'aria-pressed': isSelected,
    onClick: toggle,
    // A browser does not scroll if any of the part's extent is visible, which may be an empty corner.
    onFocus({ currentTarget: part }: { readonly currentTarget: SVGElement }) {
      if (!part.matches(':focus-visible')) return;
      scrollToCenter(part);
      anchorOf(part).scrollIntoView({ block: 'nearest' });
    },
    onKeyDown(event: KeyboardEvent) {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      toggle();
    },
  };
}
