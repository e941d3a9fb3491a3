import { expect, onTestFinished, test, vi } from 'vitest';
import { resourceOf } from '../../../test/support/operator.ts';
import type { Log } from '../../base/log.ts';
import { ApiError } from '../http.ts';
import { Cache } from './cache.ts';
import type { KubeClient } from './client.ts';

test('a forbidden namespace neither blocks the start nor passes for empty', async () => {
  const list = vi.fn<KubeClient['list']>().mockRejectedValue(new ApiError(403, 'forbidden'));
  const cache = new Cache(
    { list, watch: vi.fn() } as unknown as KubeClient,
    { warn: vi.fn() } as unknown as Log,
  );
  const abort = new AbortController();
  onTestFinished(() => abort.abort());
  await cache.watch('MongoDB', 'shop', abort.signal);
  expect(() => cache.get('MongoDB', 'shop/db')).toThrow('may not list MongoDB in namespace shop');
  expect(() => cache.related('MongoDB', 'shop/storage')).toThrow('may not list');
  expect(cache.get('MongoDB', 'other/db')).toBeUndefined();

  list.mockImplementation(async (_kind, _namespace, _query, add) => {
    add(resourceOf());
    return '1';
  });
  await new Promise((resolve) => {
    cache.onChange = resolve;
  });
  expect(cache.get('MongoDB', 'shop/db')?.metadata.name).toBe('db');
});
