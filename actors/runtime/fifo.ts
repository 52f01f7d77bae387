type Link<T> = { readonly item: T; next: Link<T> | undefined };

/** An unbounded FIFO queue, implemented as a linked list. The caller enforces any size limit. */
export class Fifo<T> {
  #head: Link<T> | undefined;
  #tail: Link<T> | undefined;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get first(): T | undefined {
    return this.#head?.item;
  }

  push(item: T): void {
    const link = { item, next: undefined };
    if (this.#tail === undefined) this.#head = link;
    else this.#tail.next = link;
    this.#tail = link;
    this.#size++;
  }

  take(): T | undefined {
    const link = this.#head;
    if (link === undefined) return undefined;
    this.#head = link.next;
    if (--this.#size === 0) this.#tail = undefined;
    // A removed link in V8's old generation would keep all later links alive until a full collection.
    link.next = undefined;
    return link.item;
  }
}
