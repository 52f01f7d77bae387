import { formatUrl, useRoute } from '../lib/route.ts';

/** Links to the current view without its selection and filters. */
export function LiveViewLink() {
  return <a href={`#${formatUrl(useRoute().path)}`}>Show the live view</a>;
}
