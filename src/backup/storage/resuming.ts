import { Readable } from 'node:stream';

/** Continues a download after a broken connection, as long as each connection brings some data. */
export function resuming(
  first: Readable,
  from: (offset: number) => Promise<{ readonly body: Readable; readonly continues: boolean }>,
): Readable {
  let body = first;
  async function* chunks(): AsyncGenerator<Buffer> {
    for (let offset = 0; ; ) {
      const start = offset;
      try {
        for await (const chunk of body) {
          offset += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        if (offset === start || stream.destroyed) throw error;
        const next = await from(offset);
        body = next.body;
        if (!next.continues) throw error;
      }
    }
  }
  const source = chunks();
  // Readable.from would not close a connection that hangs.
  const stream: Readable = new Readable({
    read: () =>
      void source.next().then(
        ({ value }) => stream.push(value ?? null),
        (error) => stream.destroy(error),
      ),
    destroy: (error, done) => {
      body.destroy();
      done(error);
    },
  });
  return stream;
}
