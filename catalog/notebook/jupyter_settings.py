c = get_config()

c.ServerApp.ip = "0.0.0.0"
c.ServerApp.port = 8888
c.ServerApp.open_browser = False
c.ServerApp.trust_xheaders = True
c.ServerApp.identity_provider_class = "gantry_login.ClusterLogin"
c.ServerApp.jpserver_extensions = {"gantry_keep_awake": True}
c.LabApp.news_url = None
c.LabApp.check_for_updates_class = "jupyterlab.NeverCheckForUpdate"
