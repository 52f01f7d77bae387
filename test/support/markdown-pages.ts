import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Follows the links of the Markdown pages in a checkout or an installed package. Paths start at its root. */
export class MarkdownPages {
  readonly #root: string;

  constructor(root: string) {
    this.#root = root;
  }

  /** Returns the pages in a folder and its subfolders, without those of dependencies. */
  under(folder: string): string[] {
    return readdirSync(join(this.#root, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md') && !name.includes('node_modules/'))
      .map((name) => join(folder, name));
  }

  /** Returns the targets of a page's relative links and images. */
  links(page: string): string[] {
    return [...this.#prose(page).matchAll(/\]\(([^)\s]+)\)/g)]
      .map(([, link = '']) => link)
      .filter((link) => !/^[a-z]+:/.test(link));
  }

  resolves(page: string, link: string): boolean {
    const [file = '', anchor] = link.split('#');
    const target = file === '' ? page : join(dirname(page), file);
    if (!existsSync(join(this.#root, target))) return false;
    return anchor === undefined || this.#anchors(target).includes(anchor);
  }

  /** Returns `PAGE: LINK` for each link whose file or heading does not exist. */
  brokenLinks(page: string): string[] {
    return this.links(page)
      .filter((link) => !this.resolves(page, link))
      .map((link) => `${page}: ${link}`);
  }

  /** Returns the anchors that GitHub generates for the headings of a page. */
  #anchors(page: string): string[] {
    return [...this.#prose(page).matchAll(/^#+ (.+)$/gm)].map(([, heading = '']) =>
      heading
        .toLowerCase()
        .replaceAll(/[^\w -]/g, '')
        .replaceAll(' ', '-'),
    );
  }

  #prose(page: string): string {
    return readFileSync(join(this.#root, page), 'utf8').replaceAll(/^```.*?^```$/gms, '');
  }
}
