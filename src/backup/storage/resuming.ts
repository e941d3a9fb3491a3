import type { Readable } from 'node:stream';
import { pulling } from './files.ts';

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
  const next = async (): Promise<Buffer | null> => (await source.next()).value ?? null;
  const stream: Readable = pulling(next, () => body.destroy());
  return stream;
}
