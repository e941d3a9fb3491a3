/** Lets a source produce its next item while the caller works on the current one. Its errors keep their place among the items. */
export async function* readingAhead<T>(source: AsyncGenerator<T>): AsyncGenerator<T> {
  try {
    for (let next = await source.next(); !next.done;) {
      const following = source.next();
      // A failed read throws later, when it is awaited.
      following.catch(() => {});
      yield next.value;
      next = await following;
    }
  } finally {
    // A read that hangs would never let it end.
    source.return(undefined).catch(() => {});
  }
}
