//! The library's clients, set up from the keys `remote.store.*` and the provider's variables.
//!
//! A key takes precedence over a variable. Without either, the library asks for the credentials of
//! a web identity, or of the machine's role.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use config::{BrokerConfig, Secret};
use md5::{Digest, Md5};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsCredential, Checksum};
use object_store::azure::{AzureAccessKey, AzureConfigKey, MicrosoftAzure, MicrosoftAzureBuilder};
use object_store::gcp::{GoogleCloudStorage, GoogleCloudStorageBuilder};
use object_store::list::PaginatedListStore;
use object_store::{
    HeaderMap, HeaderValue, ObjectStore, PutOptions, PutPayload, RetryConfig,
    StaticCredentialProvider,
};

use super::connector::{Connector, ExtraHeaders};
use crate::OpenError;
use crate::location::{BucketUrl, Provider};

/// The client of a bucket. `headers` are those of each PUT, which the library cannot send.
pub(super) enum Service {
    S3(AmazonS3),
    Google { client: GoogleCloudStorage, headers: HeaderMap },
    Azure { client: MicrosoftAzure, headers: HeaderMap, account: String },
}

impl Service {
    pub(super) fn new(url: &BucketUrl, config: &BrokerConfig) -> Result<Self, OpenError> {
        let keys = Keys::of(config);
        let connector = Connector::new()?;
        match url.provider {
            Provider::S3 => Self::s3(url, &keys, connector),
            Provider::Google => Self::google(url, &keys, connector),
            Provider::Azure => Self::azure(url, &keys, connector),
        }
    }

    fn s3(url: &BucketUrl, keys: &Keys<'_>, connector: Connector) -> Result<Self, OpenError> {
        let mut builder = AmazonS3Builder::from_env()
            .with_bucket_name(&url.name)
            .with_http_connector(connector)
            .with_retry(no_retries())
            .with_checksum_algorithm(Checksum::SHA256)
            .with_disable_bulk_delete(true);
        if let Some(endpoint) = keys.endpoint {
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
        }
        if let Some(region) = keys.region {
            builder = builder.with_region(region);
        }
        if let Some(kms_key) = keys.encryption {
            builder = builder.with_sse_kms_encryption(kms_key);
        }
        match (keys.access_key, keys.secret_key) {
            (Some(id), Some(secret)) => {
                // A session token in the environment belongs to other keys.
                let credential =
                    AwsCredential { key_id: id.into(), secret_key: secret.into(), token: None };
                let credentials = Arc::new(StaticCredentialProvider::new(credential));
                builder = builder.with_credentials(credentials);
            }
            (None, None) => {}
            _ => {
                return Err(OpenError::new(
                    "set both remote.store.access.key and remote.store.secret.key, or neither",
                ));
            }
        }
        builder.build().map(Self::S3).map_err(|error| unusable(url, "AWS", &error))
    }

    fn google(url: &BucketUrl, keys: &Keys<'_>, connector: Connector) -> Result<Self, OpenError> {
        let mut builder = GoogleCloudStorageBuilder::from_env()
            .with_bucket_name(&url.name)
            .with_http_connector(connector)
            .with_retry(no_retries())
            .with_disable_bulk_delete(true);
        if let Some(endpoint) = keys.endpoint {
            builder = builder.with_base_url(endpoint);
        }
        if let Some(secret) = keys.secret_key {
            builder = builder.with_service_account_key(secret);
        }
        let client = builder.build().map_err(|error| match keys.secret_key {
            // The library's message may quote the secret.
            Some(_) => OpenError::new(
                "for gs://, remote.store.secret.key must be the JSON key of a service account, \
                 and GOOGLE_SERVICE_ACCOUNT must not name another",
            ),
            None => unusable(url, "GOOGLE", &error),
        })?;
        let headers = keys.encryption_header("x-goog-encryption-kms-key-name")?;
        Ok(Self::Google { client, headers })
    }

    fn azure(url: &BucketUrl, keys: &Keys<'_>, connector: Connector) -> Result<Self, OpenError> {
        let mut builder = MicrosoftAzureBuilder::from_env()
            .with_container_name(&url.name)
            .with_http_connector(connector)
            .with_retry(no_retries());
        if let Some(endpoint) = keys.endpoint {
            builder = builder.with_endpoint(endpoint.to_owned());
        }
        if let Some(account) = keys.account {
            builder = builder.with_account(account);
        }
        if let Some(secret) = keys.secret_key {
            // The library's message would quote a part of the secret.
            AzureAccessKey::try_new(secret).map_err(|_| {
                OpenError::new(
                    "for az://, remote.store.secret.key must be the account's key, in Base64",
                )
            })?;
            builder = builder.with_access_key(secret).with_credential_type("access_key");
        }
        let account = builder.get_config_value(&AzureConfigKey::AccountName).ok_or_else(|| {
            OpenError::new("for az://, set remote.store.account to the storage account's name")
        })?;
        let client = builder.build().map_err(|error| unusable(url, "AZURE", &error))?;
        let headers = keys.encryption_header("x-ms-encryption-scope")?;
        Ok(Self::Azure { client, headers, account })
    }

    pub(super) fn objects(&self) -> &dyn ObjectStore {
        match self {
            Self::S3(client) => client,
            Self::Google { client, .. } => client,
            Self::Azure { client, .. } => client,
        }
    }

    pub(super) fn pages(&self) -> &dyn PaginatedListStore {
        match self {
            Self::S3(client) => client,
            Self::Google { client, .. } => client,
            Self::Azure { client, .. } => client,
        }
    }

    /// Fetches credentials, unless the client has some that are still valid.
    pub(super) async fn find_credentials(&self) -> object_store::Result<()> {
        match self {
            Self::S3(client) => client.credentials().get_credential().await.map(drop),
            Self::Google { client, .. } => client.credentials().get_credential().await.map(drop),
            Self::Azure { client, .. } => client.credentials().get_credential().await.map(drop),
        }
    }

    /// Returns the options with which the service checks and encrypts this content.
    pub(super) async fn put_options(
        &self,
        payload: &PutPayload,
    ) -> object_store::Result<PutOptions> {
        let mut options = PutOptions::default();
        let (mut headers, azure_login) = match self {
            Self::S3(_) => return Ok(options),
            Self::Google { headers, .. } => (headers.clone(), None),
            Self::Azure { client, headers, account } => {
                let credential = client.credentials().get_credential().await?;
                (headers.clone(), Some((account.clone(), credential)))
            }
        };
        headers.insert("content-md5", content_md5(payload));
        options.extensions.insert(ExtraHeaders { headers, azure_login });
        Ok(options)
    }
}

/// The values of the keys `remote.store.*`.
struct Keys<'a> {
    endpoint: Option<&'a str>,
    region: Option<&'a str>,
    account: Option<&'a str>,
    access_key: Option<&'a str>,
    secret_key: Option<&'a str>,
    encryption: Option<&'a str>,
}

impl<'a> Keys<'a> {
    fn of(config: &'a BrokerConfig) -> Self {
        let remote = &config.remote;
        Self {
            endpoint: remote.store_endpoint.as_deref().map(|url| url.trim_end_matches('/')),
            region: remote.store_region.as_deref(),
            account: remote.store_account.as_deref(),
            access_key: remote.store_access_key.as_deref(),
            secret_key: remote.store_secret_key.as_ref().map(Secret::reveal),
            encryption: remote.store_encryption.as_deref(),
        }
    }

    /// Returns `remote.store.encryption` as the header `name`, if it is set.
    fn encryption_header(&self, name: &'static str) -> Result<HeaderMap, OpenError> {
        let mut headers = HeaderMap::new();
        if let Some(key) = self.encryption {
            let invalid = |_| OpenError::new("remote.store.encryption has a control character");
            headers.insert(name, HeaderValue::from_str(key).map_err(invalid)?);
        }
        Ok(headers)
    }
}

/// The broker repeats failed requests itself, with one backoff for all of them.
fn no_retries() -> RetryConfig {
    RetryConfig { max_retries: 0, ..RetryConfig::default() }
}

fn content_md5(payload: &PutPayload) -> HeaderValue {
    let digest = payload.iter().fold(Md5::new(), |digest, part| digest.chain_update(part));
    let text = BASE64_STANDARD.encode(digest.finalize());
    HeaderValue::from_str(&text).expect("Base64 is valid in a header")
}

fn unusable(url: &BucketUrl, variables: &str, error: &object_store::Error) -> OpenError {
    OpenError::new(format!(
        "cannot use {}: {error}; check the keys remote.store.* and the variables {variables}_*",
        url.text
    ))
}
