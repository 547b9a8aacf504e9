//! The XML responses of S3. rusty-s3's parsers require Amazon's namespace, which compatible servers omit or replace.

use roxmltree::{Document, Node};

/// One page of ListObjectsV2.
pub(super) struct Listing {
    /// Their keys and sizes.
    pub(super) objects: Vec<(String, u64)>,
    /// The token of the next page.
    pub(super) next: Option<String>,
}

/// Returns `None` if the body is no listing.
pub(super) fn listing(body: &str) -> Option<Listing> {
    let document = Document::parse(body.trim_start()).ok()?;
    let root = document.root_element();
    let mut objects = Vec::new();
    for object in root.children().filter(|it| it.has_tag_name("Contents")) {
        let size = child(object, "Size")?.trim().parse().ok()?;
        objects.push((child(object, "Key")?, size));
    }
    let next = child(root, "NextContinuationToken");
    Some(Listing { objects, next })
}

/// The ID in the response to CreateMultipartUpload.
pub(super) fn upload_id(body: &str) -> Option<String> {
    let document = Document::parse(body.trim_start()).ok()?;
    child(document.root_element(), "UploadId")
}

/// The text of a child element, unless it is missing or empty.
fn child(parent: Node<'_, '_>, name: &str) -> Option<String> {
    let child = parent.children().find(|it| it.has_tag_name(name))?;
    child.text().map(str::to_owned)
}

#[test]
fn a_listing_is_read_in_any_namespace() {
    for namespace in ["", " xmlns='urn:other'"] {
        let body = format!(
            "<ListBucketResult{namespace}><NextContinuationToken/>\
             <Contents><Key>a&amp;b</Key><Size>7</Size></Contents></ListBucketResult>"
        );
        let page = listing(&body).unwrap();
        assert_eq!(page.objects, [("a&b".to_owned(), 7)]);
        assert_eq!(page.next, None);
        assert!(listing(&body[..body.len() - 5]).is_none());
    }
}
