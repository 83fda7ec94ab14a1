// @ts-check
// A classic script in the head, so that the theme is set before the first paint.
{
  const system = matchMedia("(prefers-color-scheme: dark)");
  const root = document.documentElement;
  const key = "needletail.theme";
  const systemTheme = () => (system.matches ? "dark" : "light");

  /** @param {string | null} choice */
  const apply = (choice) => {
    root.dataset.theme = choice === "dark" || choice === "light" ? choice : systemTheme();
    dispatchEvent(new Event("themechange"));
  };

  const applyStored = () => {
    try {
      apply(localStorage.getItem(key));
    } catch {
      apply(null);
    }
  };

  addEventListener("themetoggle", () => {
    const theme = root.dataset.theme === "dark" ? "light" : "dark";
    apply(theme);
    try {
      // A return to the system's theme follows the system again.
      if (theme === systemTheme()) localStorage.removeItem(key);
      else localStorage.setItem(key, theme);
    } catch {
      // The browser blocks storage, so the choice lasts until the page is reloaded.
    }
  });
  system.addEventListener("change", applyStored);
  addEventListener("storage", applyStored);
  applyStored();
}
