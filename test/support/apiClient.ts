import { urlOf } from '../../src/api/client.ts';
import type { ApiObject } from '../../src/api/objects.ts';
import { ApiClient } from '../../src/cli/core/connection/client.ts';

type Query = Readonly<Record<string, string | undefined>>;

/** Adds requests that the contract does not check, so that a test can use any path and body. */
export class TestClient extends ApiClient {
  request<T>(
    method: string,
    path: string,
    { query = {}, ...options }: { body?: unknown; query?: Query; signal?: AbortSignal } = {},
  ): Promise<T> {
    const search = urlOf('GET /', { query }).slice(1);
    return this.json(
      method,
      path + (path.includes('?') ? search.replace('?', '&') : search),
      options,
    ) as Promise<T>;
  }

  get<T = ApiObject>(path: string, query: Query = {}): Promise<T> {
    return this.request('GET', path, { query });
  }
}
