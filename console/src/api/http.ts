// Requests to a node, with the user's login and a time limit.

const LOGIN_ITEM = "quorate-login";
const TIMEOUT_MS = 3000;

/** `status` is 0 when there was no answer. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    message: string,
    readonly isFromNode = false, // A proxy's error says nothing about what the node has done.
  ) {
    super(message);
  }
}

/** A write may or may not have happened. If `isRepeatable`, sending it again does it only once. */
export class OutcomeUnknown extends Error {
  constructor(
    message: string,
    readonly isRepeatable: boolean,
  ) {
    super(message);
  }
}

/** Whether a request that has failed with `error` may still have been carried out. */
export function mayHaveHappened(error: unknown): boolean {
  if (!(error instanceof ApiError)) return true;
  return error.status === 0 || (error.status >= 500 && !(error.status === 503 && error.isFromNode));
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Browsers that block storage throw on any use of it. */
export function tryStorage<T>(use: () => T): T | null {
  try {
    return use();
  } catch {
    return null;
  }
}

let login = tryStorage(() => sessionStorage.getItem(LOGIN_ITEM));

export function hasLogin(): boolean {
  return login !== null;
}

export function basicAuthorization(user: string, password: string): string {
  return `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))}`;
}

/** The login lasts as long as the tab. It is no cookie, so no other site can make use of it. */
export function setLogin(authorization: string | null): void {
  login = authorization;
  tryStorage(() =>
    login === null
      ? sessionStorage.removeItem(LOGIN_ITEM)
      : sessionStorage.setItem(LOGIN_ITEM, login),
  );
}

export interface RequestOptions {
  method?: string;
  json?: unknown;
  body?: string;
  headers?: Record<string, string>;
  timeoutMs?: number;
  /** Takes the place of the time limit. */
  signal?: AbortSignal;
  /** The request is completed even if the page closes. */
  keepalive?: boolean;
}

function errorOf(status: number, text: string): ApiError {
  try {
    const { message, detail } = JSON.parse(text) as { message: string; detail?: string };
    return new ApiError(status, detail ? `${message} (${detail})` : message, true);
  } catch {
    return new ApiError(status, `HTTP status ${status}`);
  }
}

/** Throws an ApiError unless the status is 2xx. `base` has no final slash. */
export async function request(
  base: string | null,
  path: string,
  options: RequestOptions = {},
): Promise<{ text: string; headers: Headers }> {
  if (base === null) throw new ApiError(0, "this browser has no address for the node");
  const hasJson = options.json !== undefined;
  let response: Response;
  let text: string;
  try {
    response = await fetch(base + path, {
      method: options.method ?? (hasJson ? "POST" : "GET"),
      body: hasJson ? JSON.stringify(options.json) : options.body,
      headers: {
        ...(login !== null && { Authorization: login }),
        ...(hasJson && { "Content-Type": "application/json" }),
        ...options.headers,
      },
      keepalive: options.keepalive,
      credentials: "omit", // Otherwise a 401 opens the browser's own password dialog.
      signal: options.signal ?? AbortSignal.timeout(options.timeoutMs ?? TIMEOUT_MS),
    });
    text = await response.text();
  } catch {
    throw new ApiError(0, `no answer from ${new URL(base).host}`);
  }
  if (!response.ok) throw errorOf(response.status, text);
  return { text, headers: response.headers };
}

export async function requestJson<T>(
  base: string | null,
  path: string,
  options?: RequestOptions,
): Promise<T> {
  return JSON.parse((await request(base, path, options)).text) as T;
}

export function keyspacePath(name: string, route: string): string {
  return `/v1/cluster/keyspaces/${encodeURIComponent(name)}/${route}`;
}
