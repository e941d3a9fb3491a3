/** The S3 client of a storage, with its CA, its proxy and Belay's policy for temporary errors. */
import { Readable } from 'node:stream';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import {
  CompleteMultipartUploadCommand,
  ListObjectsV2Command,
  ListObjectVersionsCommand,
  S3,
  type S3ClientConfig,
} from '@aws-sdk/client-s3';
import { defaultProvider } from '@aws-sdk/credential-provider-node';
import { agentProxy } from '../../net/proxy.ts';
import type { S3Storage } from '../../protocol/storage.ts';
import { BRIEF, Requests, SLOW_ANSWER, silenceOfUpload, UPLOAD_CHUNK } from './retries.ts';
import { s3Url } from './s3Url.ts';

const CONTEXTS_KEPT = 16;
const contexts = new Map<string, SecureContext>();

/**
 * A TLS context that trusts Node's CAs, the system's and the storage's own. It is cached, because
 * parsing them takes longer than most requests.
 */
function secureContextOf(caPem = ''): SecureContext {
  const known = contexts.get(caPem);
  if (known !== undefined) return known;
  if (contexts.size >= CONTEXTS_KEPT) contexts.clear();
  const trusted = [...getCACertificates(), ...getCACertificates('system')];
  const context = createSecureContext({ ca: caPem ? [...trusted, caPem] : trusted });
  contexts.set(caPem, context);
  return context;
}

const identities = new Map<string, ReturnType<typeof defaultProvider>>();

/**
 * The cloud identity of the host or pod. All clients of a region share it, because the provider renews its credentials before they
 * expire, and keeps them during a fault of the metadata service. A new provider would fail at once.
 */
function hostIdentity(region: string): ReturnType<typeof defaultProvider> {
  const identity = identities.get(region) ?? defaultProvider();
  identities.set(region, identity);
  return identity;
}

type Command = Parameters<S3['send']>[0];

/** An S3 client that overrides `send`, which every method and paginator of the SDK calls. */
class Client extends S3 {
  readonly #requests: Requests;

  constructor(config: S3ClientConfig, requests: Requests) {
    super({ ...config, maxAttempts: 1 });
    this.#requests = requests;
    // The body is divided only after it has been signed, because the SDK signs no stream.
    const { requestHandler } = this.config;
    const handle = requestHandler.handle.bind(requestHandler);
    requestHandler.handle = (request: { body?: unknown }, options?: object) => {
      const { body } = request;
      const { advance } = (options ?? {}) as { readonly advance?: () => void };
      if (Buffer.isBuffer(body) && body.length > UPLOAD_CHUNK && advance)
        request.body = Readable.from(requests.chunksOf(body, advance), { objectMode: false });
      return handle(request, options);
    };
  }

  override send(command: unknown): Promise<never> {
    const request = (abortSignal: AbortSignal, advance: () => void): Promise<never> =>
      super.send(command as Command, { abortSignal, advance } as object) as Promise<never>;
    if (command instanceof ListObjectsV2Command || command instanceof ListObjectVersionsCommand)
      return this.#requests.list(request);
    if (command instanceof CompleteMultipartUploadCommand) return this.#requests.send(request, SLOW_ANSWER);
    const { Body } = (command as Command).input as { readonly Body?: string | Buffer };
    return this.#requests.send(request, silenceOfUpload(Body?.length ?? 0));
  }
}

/** An S3 client whose requests end with the signal of `requests`, and ignore a signal of their own. */
export function s3Client(
  storage: S3Storage,
  requests: Requests = new Requests(new AbortController().signal, BRIEF),
): S3 {
  const { region, endpointUrl, forcePathStyle, credentials, caPem, insecureSkipTLSVerify } = storage;
  const target = s3Url(storage);
  const proxy = agentProxy(target);
  const config = {
    region,
    forcePathStyle,
    ...(endpointUrl ? { endpoint: endpointUrl } : {}),
    credentials: credentials
      ? {
          accessKeyId: credentials.accessKeyId.reveal(),
          secretAccessKey: credentials.secretAccessKey.reveal(),
        }
      : hostIdentity(region),
    // Many S3-compatible services reject the SDK's default checksums.
    requestChecksumCalculation: 'WHEN_REQUIRED',
    responseChecksumValidation: 'WHEN_REQUIRED',
    // With this header, which it adds from 2 MiB, the SDK would ignore the CA and the proxy below.
    expectContinueHeader: false,
    requestHandler: {
      httpAgent: proxy,
      httpsAgent: {
        ...proxy,
        ...(target.protocol === 'https:' && { secureContext: secureContextOf(caPem) }),
        rejectUnauthorized: !insecureSkipTLSVerify,
      },
    },
  } as const;
  return new Client(config, requests);
}
