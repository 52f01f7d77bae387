/** The URL fragment holds all navigation state: `#/groups/{id}/{view}?{parameters}`. */

import { useEffect, useState } from 'preact/hooks';

/** A parameter that is empty or undefined is left out of the URL. */
export type UrlParameters = Readonly<Record<string, string | number | undefined>>;

export type Route = {
  readonly path: readonly string[];
  readonly parameters: Readonly<Record<string, string>>;
};

export function currentRoute(): Route {
  const [path = '', ...query] = location.hash.slice(1).split('?');
  return {
    path: path.split('/').filter(Boolean).map(decodeSegment),
    parameters: Object.fromEntries(new URLSearchParams(query.join('?'))),
  };
}

/** Decodes a path segment, or returns it unchanged if it has an invalid percent escape. */
function decodeSegment(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function formatUrl(path: readonly string[], parameters: UrlParameters = {}): string {
  const query = new URLSearchParams();
  for (const [name, value = ''] of Object.entries(parameters)) {
    if (value !== '') query.set(name, String(value));
  }
  return `/${path.map(encodeURIComponent).join('/')}${query.size > 0 ? `?${query}` : ''}`;
}

export function groupHref(groupId: string, view = 'overview', parameters?: UrlParameters): string {
  return `#${formatUrl(['groups', groupId, view], parameters)}`;
}

/** Returns a link to the current view with some parameters changed. */
export function hrefWith(changes: UrlParameters): string {
  const { path, parameters } = currentRoute();
  return `#${formatUrl(path, { ...parameters, ...changes })}`;
}

/** Changes parameters without adding an entry to the browser's history. */
export function setParameters(changes: UrlParameters): void {
  history.replaceState(null, '', hrefWith(changes));
  dispatchEvent(new Event('hashchange'));
}

export function useRoute(): Route {
  const [, setHash] = useState(location.hash);
  useEffect(() => {
    const update = () => setHash(location.hash);
    update();
    addEventListener('hashchange', update);
    return () => removeEventListener('hashchange', update);
  }, []);
  return currentRoute();
}
