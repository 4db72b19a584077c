// The page that stands in for any other while the browser has no valid cookie.
import { signIn } from './access.js';

const { name, token } = document.body.dataset;

async function enter() {
  if (token) localStorage.setItem(name, token);
  if (!await signIn(name)) throw new Error('refused');
  if (location.search.match(/[?&](token|code)=/)) location.replace(location.pathname); else location.reload();
}

enter().catch(() => { document.querySelector('p').hidden = false; });
