// Sends requests to the HTTP API of the node that has served the page.

/** Key of the login's token. Unlike a cookie, the storage of a tab is not shared with other ports of the host. */
const TOKEN = "token";
/** Time limit of a request. A node ends a statement after 30 s. */
const LIMIT_MS = 35_000;

/** A failed request. `status` is null if no answer has arrived. */
export class ApiError extends Error {
  constructor(
    message: string,
    readonly status: number | null,
  ) {
    super(message);
  }
}

async function request(path: string, options: RequestInit): Promise<string> {
  const token = sessionStorage.getItem(TOKEN);
  const headers = { "x-holdfast-order": "1", ...(token && { authorization: `Bearer ${token}` }) };
  const unanswered = () => {
    const outcome = options.method === "POST" ? " The request may or may not have taken effect." : "";
    throw new ApiError(`The node does not answer.${outcome}`, null);
  };
  const response = await fetch(path, { ...options, headers, cache: "no-store" }).catch(unanswered);
  const text = await response.text().catch(unanswered);
  if (response.ok) return text;
  // Further requests with an expired token would count as failed logins.
  if (response.status === 401 && token === sessionStorage.getItem(TOKEN)) sessionStorage.removeItem(TOKEN);
  const isJson = response.headers.get("content-type")?.startsWith("application/json");
  throw new ApiError(isJson ? JSON.parse(text).error : text || `HTTP status ${response.status}`, response.status);
}

export function getText(path: string, signal: AbortSignal) {
  return request(path, { signal: AbortSignal.any([signal, AbortSignal.timeout(LIMIT_MS)]) });
}

export async function get<T>(path: string, signal: AbortSignal): Promise<T> {
  return JSON.parse(await getText(path, signal));
}

export async function post<T>(path: string, body?: object): Promise<T> {
  return JSON.parse(
    await request(path, { method: "POST", body: JSON.stringify(body), signal: AbortSignal.timeout(LIMIT_MS) }),
  );
}

export const upload = (path: string, file: File) => request(path, { method: "POST", body: file });

export async function logIn(name: string, password: string) {
  const { token } = await post<{ token: string }>("login", { name, password });
  sessionStorage.setItem(TOKEN, token);
}

export async function logOut() {
  // The browser forgets the token in any case. A token that has expired needs no logout.
  await post("logout").catch((error: ApiError) => {
    if (error.status !== 401) alert(`The login stays valid for 5 more minutes. ${error.message}`);
  });
  sessionStorage.removeItem(TOKEN);
  location.assign(location.pathname);
}
