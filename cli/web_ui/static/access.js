// The token stays in localStorage, which other ports cannot read. It is exchanged for a cookie that ends with the server.
const locate = (path) => new URL(`../${path}`, import.meta.url);

/** Get a new cookie, and return whether it works. name: of the web UI that asks; no other server is sent its token. */
export async function signIn(name) {
  const token = name && localStorage.getItem(name);
  if (!token) return false;
  await fetch(locate(`?token=${token}`));
  return (await fetch(locate('static/app.js'), { method: 'HEAD' })).ok;  // the browser may refuse cookies
}
